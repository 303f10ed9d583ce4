package fsm_test

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// modelCounter counts attempts by what it names: a network, or a network and a user. The list of them is in the order
// of their last attempts.
type modelCounter struct {
	name string
	run  uint64
	dry  int64
}

const maxModelWindow = 24 * 3600 * 1000

// modelCounters are the names of an attempt's counters.
type modelCounters struct{ user, address, siteUser, site string }

// countersOf names the counters of an attempt.
func countersOf(address []byte, user uint32) (c modelCounters, ok bool) {
	network, site := string(address), "site "
	switch {
	case len(address) != 16:
		network = "unknown"
	case string(address[:12]) != "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff":
		network = string(address[:8])
		site += string(address[:6])
	default:
		site += string(address[:15])
	}
	by := "/" + string(rune(user))
	return modelCounters{network + by, network, site + by, site}, goodAddress(address) && user < 1<<16
}

// ofSite is what an attempt adds to the counters of its site, of which it adds so much to the others.
func ofSite(share int64) int64 {
	if share == 0 {
		return 0
	}
	return max(1, share/3)
}

// share is what one attempt adds; 0 = no limit.
func share(l *fsmpb.AttemptLimit) (share, window int64, ok bool) {
	if l == nil {
		return 0, 0, true
	}
	if l.Attempts < 1 || l.Attempts > 1_000_000 || l.WindowMs < int64(l.Attempts) || l.WindowMs > maxModelWindow {
		return 0, 0, false
	}
	return l.WindowMs / int64(l.Attempts), l.WindowMs, true
}

func (m *model) counter(name string) *modelCounter {
	if i := slices.IndexFunc(m.counters, func(c *modelCounter) bool { return c.name == name }); i >= 0 {
		return m.counters[i]
	}
	return nil
}

func (m *model) wait(name string, share, window int64) int64 {
	c := m.counter(name)
	if c == nil || share == 0 {
		return 0
	}
	return max(0, max(0, c.dry-m.clock)+share-window)
}

func (m *model) takeAttempt(c *fsmpb.TakeAttempt, r *fsmpb.Result) {
	k, ok := countersOf(c.Address, c.UserHash)
	known := m.networks[k.user] > m.clock
	userShare, userWindow, ok1 := share(c.PerUser)
	addressShare, addressWindow, ok2 := share(c.PerAddress)
	if !ok || !ok1 || !ok2 {
		set(r, session.CodeInvalid, "")
		return
	}
	if len(c.Address) == 0 {
		addressShare, known = 0, true
	}
	userOfSite, addressOfSite := ofSite(userShare), ofSite(addressShare)
	if known {
		userOfSite, addressOfSite = 0, 0
	}
	byUser := max(m.wait(k.user, userShare, userWindow), m.wait(k.siteUser, userOfSite, userWindow))
	byAddress := max(m.wait(k.address, addressShare, addressWindow), m.wait(k.site, addressOfSite, addressWindow))
	if byUser > 0 || byAddress > 0 {
		set(r, session.CodeThrottled, "user")
		if byAddress > byUser {
			r.Rejection.Field = ""
		}
		r.Rejection.RetryAfterMs = max(byUser, byAddress)
		return
	}
	r.Payload = &fsmpb.Result_Attempt{Attempt: &fsmpb.Attempt{
		Address: c.Address, UserHash: c.UserHash,
		UserRun: m.pour(
			k.user,
			userShare,
		), UserShareMs: userShare, AddressRun: m.pour(k.address, addressShare), AddressShareMs: addressShare,
		SubnetUserRun: m.pour(k.siteUser, userOfSite), SubnetRun: m.pour(k.site, addressOfSite),
	}}
}

// pour counts an attempt and returns the counter's run.
func (m *model) pour(name string, share int64) uint64 {
	if share == 0 {
		return 0
	}
	m.attempts++
	c := m.counter(name)
	if c == nil || c.dry <= m.clock {
		c = &modelCounter{name, m.attempts, m.clock}
	}
	c.dry += share
	m.counters = append(slices.DeleteFunc(m.counters, func(o *modelCounter) bool { return o.name == name }), c)
	return c.run
}

// possible tells whether an attempt may have been taken.
func (m *model) possible(a *fsmpb.Attempt) bool {
	_, ok := countersOf(a.GetAddress(), a.GetUserHash())
	for _, one := range []struct {
		run, site uint64
		share     int64
	}{{a.GetUserRun(), a.GetSubnetUserRun(), a.GetUserShareMs()}, {a.GetAddressRun(), a.GetSubnetRun(),
		a.GetAddressShareMs()}} {
		ok = ok && one.run <= m.attempts && one.share >= 0 && one.share <= maxModelWindow &&
			(one.run == 0) == (one.share == 0)
		if one.site != 0 {
			ok = ok && one.site <= m.attempts && one.run != 0 && len(a.GetAddress()) != 0
		}
	}
	return ok
}

func (m *model) giveBack(a *fsmpb.Attempt) {
	k, _ := countersOf(a.GetAddress(), a.GetUserHash())
	m.drain(k.user, a.GetUserRun(), a.GetUserShareMs())
	m.drain(k.address, a.GetAddressRun(), a.GetAddressShareMs())
	m.drain(k.siteUser, a.GetSubnetUserRun(), ofSite(a.GetUserShareMs()))
	m.drain(k.site, a.GetSubnetRun(), ofSite(a.GetAddressShareMs()))
}

func (m *model) drain(name string, run uint64, share int64) {
	if c := m.counter(name); c != nil && c.run == run {
		c.dry = max(0, c.dry-share)
	}
}

// rememberNetwork notes that a password from an address was right.
func (m *model) rememberNetwork(address []byte) {
	if len(address) != 0 {
		k, _ := countersOf(address, 0)
		m.networks[k.address] = m.clock + 30*24*3600*1000
	}
}

// rememberUser notes whose password was right there.
func (m *model) rememberUser(a *fsmpb.Attempt) {
	if len(a.Address) != 0 {
		k, _ := countersOf(a.Address, a.UserHash)
		m.networks[k.user] = m.clock + 30*24*3600*1000
	}
}

// passwordWasRight is what a log-in says of its attempt and its network.
func (m *model) passwordWasRight(c *fsmpb.CreateSession) {
	m.giveBack(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		m.rememberNetwork(c.Attempt.Address)
		m.rememberUser(c.Attempt)
	default:
		m.rememberNetwork(c.Address)
	}
}

// forgetDry drops counters that count nothing, those with the oldest attempts first, up to one that counts.
func (m *model) forgetDry() {
	for len(m.counters) > 0 && m.counters[0].dry <= m.clock {
		m.counters = m.counters[1:]
	}
}
