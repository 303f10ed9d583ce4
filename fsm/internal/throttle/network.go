package throttle

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// noUser is the value in Table.knownNetworks of a record without a last user.
const noUser = 0

// RememberLogin records that the password of a valid attempt was correct: its network becomes known, alone and with the
// user, who becomes its last user. It does nothing if the address is unknown, or if the user has added too many
// networks.
func (t *Table) RememberLogin(a *fsmpb.Attempt) {
	keys := newAttemptKeys(a)
	if !keys.hasAddress {
		return
	}
	if t.isKnown(keys.user) || t.takeNewNetwork(keys.account) {
		t.remember(keys.address, keys.user.user)
		t.remember(keys.user, noUser)
	}
}

// takeNewNetwork counts a network against contract.MaxNewNetworksPerUser, or returns false if that is exhausted.
// Without this limit, one account could evict the networks of all others. The counter is a leaky bucket.
func (t *Table) takeNewNetwork(account key) bool {
	windowMS := contract.KnownNetworkLifetime.Milliseconds()
	drainedMS := t.env.ClockMS
	if counter := t.knownNetworks.Get(account.encode(), t.env.ClockMS); counter != nil {
		drainedMS = counter.ExpiryMS
	}
	drainedMS += windowMS / contract.MaxNewNetworksPerUser
	if drainedMS > t.env.ClockMS+windowMS {
		return false
	}
	t.keepUntil(account, noUser, drainedMS)
	return true
}

// RememberNetwork is RememberLogin for a login that took no attempt, because throttling is off.
func (t *Table) RememberNetwork(address []byte) {
	if len(address) != 0 {
		t.remember(key{network: networkOf(address)}, noUser)
	}
}

func (t *Table) remember(k key, lastUser uint32) {
	t.keepUntil(k, lastUser, t.env.ClockMS+contract.KnownNetworkLifetime.Milliseconds())
}

func (t *Table) keepUntil(k key, lastUser uint32, expiryMS int64) {
	entry := ttlmap.Entry[uint32]{Key: k.withoutService().encode(), ExpiryMS: expiryMS, Value: lastUser}
	t.knownNetworks.Put(entry, t.budget.Capacity(contract.MaxKnownNetworks))
}

// LastUser returns an opaque id of the user who last logged in with a password from the network of address, or 0 if
// that login took no attempt. isKnown is false if there was none within contract.KnownNetworkLifetime, or if the
// address is invalid. It takes no name, so it cannot be used to enumerate users.
func (t *Table) LastUser(address netip.Addr) (user uint32, isKnown bool) {
	encoded := address.As16()
	entry := t.knownNetworks.Get(key{network: networkOf(encoded[:])}.encode(), t.env.ClockMS)
	if entry == nil || !address.IsValid() {
		return noUser, false
	}
	return entry.Value, true
}

// isNewNetwork reports whether the counters of the subnet and the account apply to an attempt. They do not for a user
// who has logged in from this network before, so an attacker elsewhere, even one with an account, cannot exhaust that
// user's attempts.
func (t *Table) isNewNetwork(keys attemptKeys) bool { return keys.hasAddress && !t.isKnown(keys.user) }

func (t *Table) isKnown(k key) bool {
	return t.knownNetworks.Get(k.withoutService().encode(), t.env.ClockMS) != nil
}
