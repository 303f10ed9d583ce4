package throttle

import (
	"bytes"
	"cmp"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// takeAttempt counts an attempt against all counters that apply, or rejects it if one of them is exhausted.
func (t *Table) takeAttempt(c *fsmpb.TakeAttempt, r *fsmpb.Result) *session.Error {
	admitted, err := t.admit(c, t.env.ClockMS)
	if err != nil {
		return err
	}
	keys, perUser, perAddress := admitted.keys, admitted.perUser, admitted.perAddress
	a := &fsmpb.Attempt{
		Address: bytes.Clone(c.Address), UserHash: c.UserHash, ServiceHash: c.ServiceHash,
		UserShareMs: perUser.shareMS, AddressShareMs: perAddress.shareMS,
	}
	a.UserRun = t.count(keys.user, perUser)
	a.AddressRun = t.count(keys.address, perAddress)
	if t.isNewNetwork(keys) {
		a.SubnetUserRun = t.count(keys.subnetUser, perUser.forSubnet())
		a.SubnetRun = t.count(keys.subnet, perAddress.forSubnet())
		a.AccountRun = t.count(keys.account, admitted.perAccount)
		a.AccountShareMs = admitted.perAccount.shareMS
	}
	t.statistics.CountFailedLogin()
	r.Payload = &fsmpb.Result_Attempt{Attempt: a}
	return nil
}

// count adds an attempt to a counter, and returns the counter's run. Without a limit it does nothing and returns 0.
func (t *Table) count(k key, b bucket) (run uint64) {
	if !b.isLimited() {
		return 0
	}
	t.serial++
	counter := ttlmap.Entry[uint64]{Key: k.encode(), Value: t.serial, ExpiryMS: t.env.ClockMS}
	if old := t.counters.Get(counter.Key, t.env.ClockMS); old != nil {
		counter = *old
	}
	counter.ExpiryMS += b.shareMS
	t.counters.Put(counter, contract.MaxAttemptCounters)
	return counter.Value
}

func (t *Table) refundAttempt(c *fsmpb.RefundAttempt) *session.Error {
	if c.Attempt == nil {
		return session.Invalid("attempt", "is missing")
	}
	if err := t.CheckAttempt(c.Attempt); err != nil {
		return err
	}
	t.Refund(c.Attempt)
	if c.Correct {
		t.RememberLogin(c.Attempt)
	}
	return nil
}

// CheckAttempt rejects an attempt that TakeAttempt cannot have returned. It accepts nil.
func (t *Table) CheckAttempt(a *fsmpb.Attempt) *session.Error {
	if a == nil {
		return nil
	}
	hasAddress := len(a.Address) != 0
	return check.Within("attempt", cmp.Or(
		checkSource(a),
		t.checkRun("user_run", a.UserRun, a.UserShareMs),
		t.checkRun("address_run", a.AddressRun, a.AddressShareMs),
		t.checkRun("account_run", a.AccountRun, a.AccountShareMs),
		t.checkSubnetRun("subnet_user_run", a.SubnetUserRun, hasAddress && a.UserRun != 0),
		t.checkSubnetRun("subnet_run", a.SubnetRun, hasAddress && a.AddressRun != 0),
	))
}

func (t *Table) checkRun(field string, run uint64, shareMS int64) *session.Error {
	if run == 0 {
		return check.That(field, shareMS == 0, "is missing, but has a share")
	}
	isValidShare := shareMS > 0 && shareMS <= contract.MaxAttemptWindow.Milliseconds()
	return cmp.Or(check.Range(field, run, 1, t.serial),
		check.That(field, isValidShare, "has a share that is out of range"))
}

func (t *Table) checkSubnetRun(field string, run uint64, networkIsCounted bool) *session.Error {
	if !networkIsCounted {
		return check.That(field, run == 0, "is set, but the attempt was not counted for a network")
	}
	return check.Range(field, run, 0, t.serial)
}

// Refund removes an attempt that CheckAttempt has accepted from its counters. It does nothing for nil.
func (t *Table) Refund(a *fsmpb.Attempt) {
	if a == nil {
		return
	}
	t.statistics.UncountFailedLogin()
	keys := newAttemptKeys(a)
	t.uncount(keys.user, a.UserRun, a.UserShareMs)
	t.uncount(keys.address, a.AddressRun, a.AddressShareMs)
	t.uncount(keys.subnetUser, a.SubnetUserRun, subnetShareMS(a.UserShareMs))
	t.uncount(keys.subnet, a.SubnetRun, subnetShareMS(a.AddressShareMs))
	t.uncount(keys.account, a.AccountRun, a.AccountShareMs)
}

// uncount undoes count. It does nothing if the counter has drained since, which shows in a different run.
func (t *Table) uncount(k key, run uint64, shareMS int64) {
	counter := t.counters.GetForUpdate(k.encode())
	if counter == nil || counter.Value != run {
		return
	}
	counter.ExpiryMS -= shareMS
	if counter.ExpiryMS <= t.env.ClockMS {
		t.counters.Delete(counter.Key) // or refunded attempts from many networks would evict the counters that matter
	}
}

// ResetUser removes a user's counters at all addresses, and returns how many of them were not empty.
func (t *Table) ResetUser(userHash uint32) uint64 {
	return t.reset(func(k key) bool { return k.user&^(bySubnet|byAccount) == byUser|userHash })
}

// ResetUserRarely is ResetUser that succeeds once in contract.UnlockInterval. The limit applies to the hash, so it also
// protects a privileged user whose name has the same hash as another, or whose roles only a directory knows.
func (t *Table) ResetUserRarely(userHash uint32) (uint64, *session.Error) {
	marker := key{user: lastReset | byUser | userHash}.encode()
	if last := t.counters.Get(marker, t.env.ClockMS); last != nil {
		return 0, contract.ErrUnlockedRecently(time.Duration(last.ExpiryMS-t.env.ClockMS) * time.Millisecond)
	}
	removed := t.ResetUser(userHash)
	if removed > 0 {
		expiryMS := t.env.ClockMS + contract.UnlockInterval.Milliseconds()
		t.counters.Put(ttlmap.Entry[uint64]{Key: marker, Value: t.serial, ExpiryMS: expiryMS}, contract.MaxAttemptCounters)
	}
	return removed, nil
}

// ResetSharedCounters is ResetAddress without the counters of single users, so it allows no further guess at a user.
func (t *Table) ResetSharedCounters(address []byte) uint64 {
	keys := newAttemptKeys(&fsmpb.Attempt{Address: address})
	return t.reset(func(k key) bool { return k == keys.address || k == keys.subnet })
}

// ResetAddress is ResetUser for the counters of a valid address's network and subnet, for all users.
func (t *Table) ResetAddress(address []byte) uint64 {
	network, subnet := networkOf(address), subnetOf(address)
	return t.reset(func(k key) bool {
		if k.user&bySubnet != 0 {
			return k.network == subnet
		}
		return k.network == network && k.user&byAccount == 0
	})
}

// reset removes the matching counters of all services and of the direct clients. It scans at most
// contract.MaxAttemptCounters, which takes some milliseconds.
func (t *Table) reset(match func(key) bool) (removed uint64) {
	t.counters.DeleteFunc(func(counter *ttlmap.Entry[uint64]) bool {
		if !match(decodeKey(counter.Key).withoutService()) {
			return false
		}
		if counter.ExpiryMS > t.env.ClockMS {
			removed++
		}
		return true
	})
	return removed
}
