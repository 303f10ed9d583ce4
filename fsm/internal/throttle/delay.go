package throttle

import (
	"net/netip"
	"time"
)

// The names of the counters in errors.
const (
	userCounter    = "user"
	addressCounter = "address"
)

// Delay returns how long an attempt must wait at nowMS, or at the replicated clock if that is later; 0 = it is allowed.
// counter is "user" or "address", whichever causes the longer wait. An invalid address means unknown. Delay does not
// count the attempt.
func (t *Table) Delay(
	address netip.Addr, userHash uint16, perUser, perAddress Limit, nowMS int64,
) (delay time.Duration, counter string) {
	keys := newAttemptKeys(addressBytes(address), uint32(userHash))
	return t.delay(keys, perUser.bucket(), perAddress.bucket(), max(nowMS, t.env.ClockMS))
}

// AccountDelay is Delay for the limit per account, which applies only to a valid address from whose network the user
// has not logged in within contract.KnownNetworkLifetime.
func (t *Table) AccountDelay(address netip.Addr, userHash uint16, perAccount Limit, nowMS int64) time.Duration {
	keys := newAttemptKeys(addressBytes(address), uint32(userHash))
	return t.accountDelay(keys, perAccount.bucket(), max(nowMS, t.env.ClockMS))
}

func (t *Table) delay(keys attemptKeys, perUser, perAddress bucket, nowMS int64) (delay time.Duration, counter string) {
	forUser := t.counterDelay(keys.user, perUser, nowMS)
	if !keys.hasAddress {
		return forUser, userCounter
	}
	forAddress := t.counterDelay(keys.address, perAddress, nowMS)
	if t.isNewNetwork(keys) {
		forUser = max(forUser, t.counterDelay(keys.subnetUser, perUser.forSubnet(), nowMS))
		forAddress = max(forAddress, t.counterDelay(keys.subnet, perAddress.forSubnet(), nowMS))
	}
	if forAddress > forUser {
		return forAddress, addressCounter
	}
	return forUser, userCounter
}

func (t *Table) accountDelay(keys attemptKeys, perAccount bucket, nowMS int64) time.Duration {
	if !t.isNewNetwork(keys) {
		return 0
	}
	return t.counterDelay(keys.account, perAccount, nowMS)
}

// counterDelay returns the time until a counter has capacity for one more attempt.
func (t *Table) counterDelay(k key, b bucket, nowMS int64) time.Duration {
	counter := t.counters.Get(k.encode(), nowMS)
	if counter == nil || !b.isLimited() {
		return 0
	}
	excessMS := counter.ExpiryMS - nowMS + b.shareMS - b.windowMS
	return time.Duration(max(0, excessMS)) * time.Millisecond
}
