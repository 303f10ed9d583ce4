package fsm

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/throttle"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// AttemptLimit is the burst size of a login throttle counter. The zero value means no limit.
type AttemptLimit = throttle.Limit

// LoginThrottleDelay returns how long an attempt must wait at the given replicated time, according to this node; 0 = it
// is allowed. field is "user" or "address". An invalid address means unknown. It does not count the attempt.
func (m *Machine) LoginThrottleDelay(
	address netip.Addr, userHash uint16, perUser, perAddress AttemptLimit, clockMS int64,
) (wait time.Duration, field string) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return stateOf(m).throttle.Delay(address, userHash, perUser, perAddress, clockMS)
}

// AccountThrottleDelay is LoginThrottleDelay for the limit per account.
func (m *Machine) AccountThrottleDelay(
	address netip.Addr, userHash uint16, perAccount AttemptLimit, clockMS int64,
) time.Duration {
	return withReadLock(m, func(s *state) time.Duration {
		return s.throttle.AccountDelay(address, userHash, perAccount, clockMS)
	})
}

// HasRecentLoginFrom reports whether any user has recently logged in with a password from the network of address.
func (m *Machine) HasRecentLoginFrom(address netip.Addr) bool {
	return withReadLock(m, func(s *state) bool { return s.throttle.IsKnownNetwork(address) })
}

func (s *state) resetAttempts(c *fsmpb.ResetAttempts, r *fsmpb.Result) *session.Error {
	if err := checkResetAttempts(c); err != nil {
		return err
	}
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return err
	}
	var count uint64
	switch {
	case c.User == "" && by.isAdmin():
		count = s.throttle.ResetAddress(c.Address)
	case c.User == "":
		count = s.throttle.ResetSharedCounters(c.Address)
	case by.isAdmin():
		count = s.throttle.ResetUser(c.UserHash)
	case s.isPrivilegedUser(s.users.find(c.User)):
		return contract.ErrPrivilegedTarget()
	default:
		if count, err = s.throttle.ResetUserRarely(c.UserHash); err != nil {
			return err
		}
	}
	table.SetCount(r, count)
	s.events.add(Event{Kind: EventUnlocked, User: c.User, Address: parseAddress(c.Address), Count: count})
	return nil
}

func checkResetAttempts(c *fsmpb.ResetAttempts) *session.Error {
	if c.User != "" {
		return cmp.Or(
			check.UserName("user", c.User),
			throttle.CheckUserHash("user_hash", c.UserHash),
			check.That("address", len(c.Address) == 0, "excludes user"),
		)
	}
	return cmp.Or(
		check.That("address", len(c.Address) > 0, "is required without user"),
		check.Address("address", c.Address),
		check.That("user_hash", c.UserHash == 0, "requires user"),
	)
}

// recordPasswordSuccess refunds a login's attempt and remembers its network. A trusted login checks no password, so its
// network is not remembered.
func (s *state) recordPasswordSuccess(c *fsmpb.CreateSession) {
	s.throttle.Refund(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		s.throttle.RememberLogin(c.Attempt) // the client's address, or the calling service's if it did not pass one
	default:
		s.throttle.RememberNetwork(c.Address)
	}
}
