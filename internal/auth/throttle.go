package auth

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// LoginThrottle limits the rate of password attempts. Failed attempts are counted cluster-wide, regardless of the node.
// Successful ones do not count.
type LoginThrottle struct {
	// Window is the time over which attempts are replenished, evenly. A longer window is harder on attackers and on users
	// who forgot their password. Default 5 min.
	Window time.Duration
	// PerUser is the number of attempts per user from one address (IPv6: one /64). One subnet (IPv4 /24, IPv6 /48) gets
	// three times as many (contract.SubnetAttemptsFactor). 0 disables the limit. Default 10.
	PerUser int
	// PerAddress is the number of attempts for all users from one address. One subnet gets three times as many. Many users
	// may share an address, and all do behind an application that passes no client address. 0 disables the limit. Default
	// 100.
	PerAddress int
	// PerAccount is the number of attempts per AccountWindow for one user from all networks together, except those that
	// the user has logged in from within contract.KnownNetworkLifetime. 0 disables the limit. Default 100 (OWASP ASVS 4.0,
	// 2.2.1).
	PerAccount int
	// PerNode is how many attempts may wait in a queue; further ones are rejected. Waiting attempts cause no writes.
	// Default 256, which two CPUs check in three seconds.
	PerNode int
}

// AccountWindow is the time over which the attempts of LoginThrottle.PerAccount are replenished, evenly.
const AccountWindow = time.Hour

// DefaultLoginThrottle returns the defaults documented in LoginThrottle.
func DefaultLoginThrottle() LoginThrottle {
	return LoginThrottle{Window: 5 * time.Minute, PerUser: 10, PerAddress: 100, PerAccount: 100, PerNode: 256}
}

// Validate returns an error for the first invalid field.
func (t LoginThrottle) Validate() error {
	within := func(field string, n int) error {
		if n < 0 || n > contract.MaxAttempts {
			return session.Invalid(field, "must be between 0 (no such limit) and %d", contract.MaxAttempts)
		}
		if int64(n) > t.Window.Milliseconds() {
			return session.Invalid(
				field,
				"the window of %v is too short for %d attempts: at least a millisecond for each",
				t.Window,
				n,
			)
		}
		return nil
	}
	switch {
	case t.Window < time.Second || t.Window > contract.MaxAttemptWindow:
		return session.Invalid("throttle.window", "must be between 1s and %v", contract.MaxAttemptWindow)
	case t.PerAccount < 0 || t.PerAccount > contract.MaxAttempts:
		return session.Invalid("throttle.per_account", "must be between 0 (no such limit) and %d", contract.MaxAttempts)
	case t.PerNode < 1 || t.PerNode > contract.MaxAttempts:
		return session.Invalid("throttle.per_node", "must be between 1 and %d", contract.MaxAttempts)
	}
	if err := within("throttle.per_user", t.PerUser); err != nil {
		return err
	}
	return within("throttle.per_address", t.PerAddress)
}

// checksPerHash is how many password checks may run per concurrent hash computation. Running more checks than hashes
// lets the next attempts be written to the log while the CPUs hash the current ones.
const checksPerHash = 4

// unknownChecksPerHash is checksPerHash for unknown networks, which get one check more in all. A running check waits
// for its hash in no fair order, so each further one lets a flood delay all logins from new networks.
const unknownChecksPerHash = 2

// NewPasswordCheckQueues returns the queues for local password checks and for directory checks, which are separate so
// that a slow directory does not delay other logins.
func (t LoginThrottle) NewPasswordCheckQueues(
	h *Hasher, external []Authenticator,
) (local *PasswordCheckQueue, remote *DirectoryQueues) {
	local = NewPasswordCheckQueue(checksPerHash*h.MaxConcurrency(), t.PerNode)
	local.maxUnknown = min(local.maxUnknown, 1+unknownChecksPerHash*cap(h.unknownSlots))
	return local, newDirectoryQueues(external, t.PerNode)
}
