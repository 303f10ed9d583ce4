package throttle

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// RememberLogin records that the password of a valid attempt was correct: its network becomes known, alone and with the
// user. It does nothing if the address is unknown.
func (t *Table) RememberLogin(a *fsmpb.Attempt) {
	if keys := newAttemptKeys(a.Address, a.UserHash); keys.hasAddress {
		t.remember(keys.address)
		t.remember(keys.user)
	}
}

// RememberNetwork is RememberLogin for a login that took no attempt, because throttling is off.
func (t *Table) RememberNetwork(address []byte) {
	if len(address) != 0 {
		t.remember(key{network: networkOf(address)})
	}
}

func (t *Table) remember(k key) {
	expiryMS := t.env.ClockMS + contract.KnownNetworkLifetime.Milliseconds()
	capacity := t.budget.Capacity(contract.MaxKnownNetworks)
	t.knownNetworks.Put(ttlmap.Entry[struct{}]{Key: k.encode(), ExpiryMS: expiryMS}, capacity)
}

// IsKnownNetwork reports whether any user logged in with a password from the network of address within
// contract.KnownNetworkLifetime. It ignores which user, so it cannot be used to enumerate users. It returns false for
// an invalid address.
func (t *Table) IsKnownNetwork(address netip.Addr) bool {
	return address.IsValid() && t.isKnown(key{network: networkOf(addressBytes(address))})
}

// isNewNetwork reports whether the counters of the subnet and the account apply to an attempt. They do not for a user
// who has logged in from this network before, so an attacker elsewhere, even one with an account, cannot exhaust that
// user's attempts.
func (t *Table) isNewNetwork(keys attemptKeys) bool { return keys.hasAddress && !t.isKnown(keys.user) }

func (t *Table) isKnown(k key) bool { return t.knownNetworks.Get(k.encode(), t.env.ClockMS) != nil }
