package throttle

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// RememberLogin records that the password of a valid attempt was correct: its network becomes known, alone and with the
// user. It does nothing if the address is unknown, or if the user has added too many networks.
func (t *Table) RememberLogin(a *fsmpb.Attempt) {
	keys := newAttemptKeys(a)
	if !keys.hasAddress {
		return
	}
	if t.isKnown(keys.user) || t.takeNewNetwork(keys.account) {
		t.remember(keys.address)
		t.remember(keys.user)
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
	t.keepUntil(account, drainedMS)
	return true
}

// RememberNetwork is RememberLogin for a login that took no attempt, because throttling is off.
func (t *Table) RememberNetwork(address []byte) {
	if len(address) != 0 {
		t.remember(key{network: networkOf(address)})
	}
}

func (t *Table) remember(k key) {
	t.keepUntil(k, t.env.ClockMS+contract.KnownNetworkLifetime.Milliseconds())
}

func (t *Table) keepUntil(k key, expiryMS int64) {
	capacity := t.budget.Capacity(contract.MaxKnownNetworks)
	t.knownNetworks.Put(ttlmap.Entry[struct{}]{Key: k.withoutService().encode(), ExpiryMS: expiryMS}, capacity)
}

// IsKnownNetwork reports whether any user logged in with a password from the network of address within
// contract.KnownNetworkLifetime. It ignores which user, so it cannot be used to enumerate users. It returns false for
// an invalid address.
func (t *Table) IsKnownNetwork(address netip.Addr) bool {
	encoded := address.As16()
	return address.IsValid() && t.isKnown(key{network: networkOf(encoded[:])})
}

// isNewNetwork reports whether the counters of the subnet and the account apply to an attempt. They do not for a user
// who has logged in from this network before, so an attacker elsewhere, even one with an account, cannot exhaust that
// user's attempts.
func (t *Table) isNewNetwork(keys attemptKeys) bool { return keys.hasAddress && !t.isKnown(keys.user) }

func (t *Table) isKnown(k key) bool {
	return t.knownNetworks.Get(k.withoutService().encode(), t.env.ClockMS) != nil
}
