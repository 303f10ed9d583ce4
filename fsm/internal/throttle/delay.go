package throttle

import (
	"cmp"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The names of the counters in errors.
const (
	userCounter    = "user"
	addressCounter = "address"
)

// attempt is a valid TakeAttempt.
type attempt struct {
	keys                            attemptKeys
	perUser, perAddress, perAccount bucket
}

func parseAttempt(c *fsmpb.TakeAttempt) (attempt, *session.Error) {
	perUser, userErr := parseLimit("per_user", c.PerUser)
	perAddress, addressErr := parseLimit("per_address", c.PerAddress)
	perAccount, accountErr := parseLimit("per_account", c.PerAccount)
	if err := cmp.Or(checkSource(c), userErr, addressErr, accountErr); err != nil {
		return attempt{}, err
	}
	keys := newAttemptKeys(c)
	if !keys.hasAddress {
		perAddress = bucket{}
	}
	return attempt{keys: keys, perUser: perUser, perAddress: perAddress, perAccount: perAccount}, nil
}

// Check returns the error with which c would be rejected at nowMS, or at the replicated clock if that is later. It does
// not count the attempt.
func (t *Table) Check(c *fsmpb.TakeAttempt, nowMS int64) *session.Error {
	_, err := t.admit(c, max(nowMS, t.env.ClockMS))
	return err
}

// admit parses c, and rejects it if one of the counters that apply is exhausted.
func (t *Table) admit(c *fsmpb.TakeAttempt, nowMS int64) (attempt, *session.Error) {
	a, err := parseAttempt(c)
	if err != nil {
		return attempt{}, err
	}
	forUser := t.counterDelay(a.keys.user, a.perUser, nowMS)
	forAddress := t.counterDelay(a.keys.address, a.perAddress, nowMS)
	var forAccount time.Duration
	if t.isNewNetwork(a.keys) {
		forUser = max(forUser, t.counterDelay(a.keys.subnetUser, a.perUser.forSubnet(), nowMS))
		forAddress = max(forAddress, t.counterDelay(a.keys.subnet, a.perAddress.forSubnet(), nowMS))
		forAccount = t.counterDelay(a.keys.account, a.perAccount, nowMS)
	}
	switch {
	case forAddress > forUser:
		return attempt{}, errThrottled(addressCounter, c.PerAddress, forAddress)
	case forUser > 0:
		return attempt{}, errThrottled(userCounter, c.PerUser, forUser)
	case forAccount > 0:
		return attempt{}, contract.ErrAccountThrottled(forAccount)
	}
	return a, nil
}

func errThrottled(counter string, limit *fsmpb.AttemptLimit, delay time.Duration) *session.Error {
	window := time.Duration(limit.GetWindowMs()) * time.Millisecond
	return contract.ErrThrottled(counter, int(limit.GetAttempts()), window, delay)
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
