package fsm_test

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// crowded generates many logins under changing limits.
func (h *history) crowded() *fsmpb.Command {
	switch n := h.IntN(100); {
	case n < 70:
		return create(h.crowdLogin())
	case n < 85:
		return touch(h.known())
	case n < 92:
		c := &fsmpb.PutPolicy{
			Name:   pick(h, []string{"default", "short"}),
			Mode:   fsmpb.PutPolicy_MODE_MERGE,
			Caller: system(),
		}
		h.putPolicyLimits(c)
		return putPolicy(c)
	case n < 94:
		c := h.putLimits()
		c.Caller, c.ExpectedVersion = system(), nil
		return putLimits(c)
	case n < 96:
		return revokeUser(
			&fsmpb.RevokeUserSessions{User: pick(h, historyUsers[:3]), ExceptId: bytesOf(idOf(h.known())), Caller: system()},
		)
	case n < 98:
		return putPolicy(allowing(timers("short", int64(1+h.IntN(3))*1000, 0, 0)))
	}
	return putUser(
		&fsmpb.PutUser{
			Name:     pick(h, historyUsers[:3]),
			Mode:     fsmpb.PutUser_MODE_UPDATE,
			Disabled: ptr(h.chance(30)),
			Caller:   system(),
		},
	)
}

// allowing enables permanent sessions.
func allowing(c *fsmpb.PutPolicy) *fsmpb.PutPolicy {
	c.PermanentAllowed = ptr(true)
	return c
}

func (h *history) crowdLogin() *fsmpb.CreateSession {
	c := trustedLogin(h.made, pick(h, historyUsers[:3]))
	h.made++
	c.Policy = pick(h, []string{"default", "default", "short"})
	if h.chance(70) {
		a := netip.AddrFrom4([4]byte{10, 0, 0, byte(h.IntN(3))}).As16()
		c.Address = a[:]
	}
	switch h.IntN(10) {
	case 0:
		c.Permanent = true
	case 1, 2:
		c.IdleMs = ptr(int64(1+h.IntN(3)) * 1000)
	}
	return c
}

// census counts the active sessions that match f by listing them.
func census(m *fsm.Machine, f session.Filter) (n int) {
	after, done := uint64(0), false
	for !done {
		var items []fsm.SessionRecord
		items, after, done = m.ListSessions(f, after, 0, session.MaxPageSize, fsm.MaxScan)
		n += len(items)
	}
	return n
}

// sessionCap is a limit with its permanent and total session counts.
type sessionCap struct {
	permanent, all, limit int
	onLimit               session.OnLimit
}

// capsOf returns the limits that apply to a login, counted independently of the machine's counters.
func capsOf(m *fsm.Machine, c *fsmpb.CreateSession) map[string]sessionCap {
	p, ok := m.Policy(c.Policy)
	if !ok {
		return nil
	}
	caps := map[string]sessionCap{}
	add := func(field string, limit int, f session.Filter) {
		counted := p.PermanentCounted && field != "single_session" && field != "cluster"
		if limit == 0 || (c.Permanent && !counted) {
			return
		}
		of := sessionCap{limit: limit, onLimit: p.OnLimit}
		switch field {
		case "single_session":
			of.onLimit = session.OnLimitOldest
		case "cluster":
			of.onLimit = m.Limits().OnLimit
		}
		of.all = census(m, f)
		f.Permanent = true
		if counted {
			of.permanent = census(m, f)
			of.all += of.permanent
		}
		caps[field] = of
	}
	if p.SingleSession {
		add("single_session", 1, session.Filter{Policy: c.Policy, User: c.User})
	}
	if !p.SingleSession || c.Permanent || p.PermanentCounted {
		add("max_sessions_per_user", p.MaxSessionsPerUser, session.Filter{Policy: c.Policy, User: c.User})
	}
	if a, ok := netip.AddrFromSlice(c.Address); ok {
		add("max_sessions_per_address", p.MaxSessionsPerAddress, session.Filter{Policy: c.Policy, ClientAddress: a.Unmap()})
	}
	add("max_sessions", p.MaxSessions, session.Filter{Policy: c.Policy})
	add("cluster", m.Limits().MaxSessions, session.Filter{})
	return caps
}

// Checked through lists only: no login exceeds a limit, none is rejected below it, and no active session is evicted
// while a limit has capacity.
func TestLimits_AreExact(t *testing.T) {
	t.Parallel()
	busy, rejected, evicted, stuck := 0, 0, 0, 0
	for seed := range uint64(40) {
		h := newHistory(seed)
		h.crowd = true
		l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
		l.must(putPolicy(allowing(timers("default", 10_000, 20_000, 500))))
		l.must(putPolicy(allowing(timers("short", 2_000, 0, 0))))
		for step := range 400 {
			l.clock += h.advance()
			command := h.crowded()
			l.apply() // advances the clock, so lists show what the next entry sees
			before := census(l.m, session.Filter{})
			c := command.GetCreateSession()
			caps := map[string]sessionCap{}
			if c != nil {
				caps = capsOf(l.m, c)
			}
			applied := l.apply(command)
			r := applied.Batches[0].Results[0]
			if c == nil {
				continue
			}
			ended := 0
			for _, e := range applied.Ended {
				if e.Cause == fsm.CauseEvicted || e.Cause == fsm.CauseReplaced {
					ended++
				}
			}
			name := fmt.Sprintf("seed %d, step %d, %v", seed, step, c)
			switch codeOf(r) {
			case "":
				checkLoggedIn(t, name, capsOf(l.m, c), caps, ended)
				made := 1
				if c.Permanent {
					made = 0
				}
				if after := census(l.m, session.Filter{}); after != before+made-ended {
					t.Fatalf("%s: %d live after %d lived and %d were evicted", name, after, before, ended)
				}
				evicted += ended
			case session.CodeSessionLimit:
				cap := caps[fieldOf(r)]
				if cap.limit == 0 || cap.all < cap.limit || ended > 0 {
					t.Fatalf("%s: rejected by %q: %+v; evicted %d", name, fieldOf(r), cap, ended)
				}
				if cap.onLimit.Evicts() {
					stuck++
					if cap.permanent < cap.limit {
						t.Fatalf("%s: rejected by %q, which evicts: %+v", name, fieldOf(r), cap)
					}
				}
				rejected++
			case session.CodeOverloaded:
				if ended > 0 || l.m.Stats().Sessions == before {
					t.Fatalf("%s: busy with %d of %d records alive, %d evicted", name, before, l.m.Stats().Sessions, ended)
				}
				busy++
			}
		}
	}
	if busy == 0 || rejected == 0 || evicted == 0 || stuck == 0 {
		t.Errorf(
			"the history met busy %d, rejected %d, evicted %d, permanent sessions in the way %d times: it proves nothing",
			busy,
			rejected,
			evicted,
			stuck,
		)
	}
}

func checkLoggedIn(t *testing.T, name string, after, before map[string]sessionCap, ended int) {
	t.Helper()
	full := false
	for field, cap := range after {
		limit := max(cap.limit, before[field].all)
		if cap.all > limit {
			t.Fatalf("%s: %q has %+v, %+v before", name, field, cap, before[field])
		}
		full = full || before[field].all >= cap.limit
	}
	if ended > 0 && !full {
		t.Fatalf("%s: evicted %d though every limit had room: %v", name, ended, before)
	}
}

// at makes a login come from the n-th address.
func at(n int, c *fsmpb.CreateSession) *fsmpb.CreateSession {
	a := netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}).As16()
	c.Address = a[:]
	return c
}

// A client controls a whole IPv6 /64 and can use a different address for each login.
func TestLimits_IPv6NetworkIsOneClient(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(&fsmpb.PutPolicy{
		Name: "default", Mode: fsmpb.PutPolicy_MODE_MERGE, MaxSessionsPerAddress: ptr(uint32(2)),
		BindAddress: fsmpb.AddressBinding_ADDRESS_BINDING_STRICT, Caller: system(),
	}))
	from := func(n int, address string) *fsmpb.CreateSession {
		c := trustedLogin(n, fmt.Sprintf("user-%d", n))
		a := netip.MustParseAddr(address).As16()
		c.Address = a[:]
		return c
	}
	for network, prefix := range []string{"2001:db8::", "2001:db8:0:1::", "::"} {
		n := 10 * network
		l.must(create(from(n+1, prefix+"1")))
		l.must(create(from(n+2, prefix+"2")))
		if r := l.do(create(from(n+3, prefix+"3"))).GetRejection(); r.GetCode() != string(session.CodeSessionLimit) ||
			r.GetField() != "max_sessions_per_address" {
			t.Errorf("a third login from %s/64: %v, want the limit of 2", prefix, r)
		}
		otherAddress := touch(n + 1)
		otherAddress.GetTouchSession().Address = from(0, prefix+"ffff").Address
		l.must(otherAddress)
		otherAddress.GetTouchSession().Address = from(0, "2001:db8:0:9::1").Address
		l.wantCode(otherAddress, codeUnauthenticated)
		if listed := census(l.m, session.Filter{ClientAddress: netip.MustParseAddr(prefix + "1")}); listed != 1 {
			t.Errorf("a list of %s1 has %d sessions, want the one from there", prefix, listed)
		}
	}
}

// Sessions removed by single_session also free capacity at their address, each counted once.
func TestLimits_SingleSessionFreesAddress(t *testing.T) {
	t.Parallel()
	const here, there = 1, 2
	over := func(n, key int) *fsmpb.CreateSession {
		c := at(here, trustedLogin(n, "ann"))
		c.Replaces = bytesOf(keyOf(key))
		return c
	}
	for name, c := range map[string]struct {
		before []*fsmpb.CreateSession
		login  *fsmpb.CreateSession
		want   session.Code
		lives  int
	}{
		"all of them there": {
			[]*fsmpb.CreateSession{
				at(here, trustedLogin(1, "ann")), at(here, trustedLogin(2, "ann")), at(here, trustedLogin(3, "ann")),
			},
			at(here, trustedLogin(9, "ann")), codeOK, 1},
		"some of them there": {
			[]*fsmpb.CreateSession{at(here, trustedLogin(1, "ann")), at(there, trustedLogin(2, "ann")),
				at(here, trustedLogin(3, "bob")),
				at(here, trustedLogin(4, "cid"))},
			at(here, trustedLogin(9, "ann")), codeOK, 3},
		"none of them there": {
			[]*fsmpb.CreateSession{at(there, trustedLogin(1, "ann")), at(there, trustedLogin(2, "ann")),
				at(here, trustedLogin(3, "bob")),
				at(here, trustedLogin(4, "cid")), at(here, trustedLogin(5, "dan"))},
			at(here, trustedLogin(9, "ann")), session.CodeSessionLimit, 5},
		"the one that it replaces counts once": {
			[]*fsmpb.CreateSession{at(here, trustedLogin(1, "ann")), at(there, trustedLogin(2, "ann")),
				at(here, trustedLogin(3, "bob")),
				at(here, trustedLogin(4, "cid")), at(here, trustedLogin(5, "dan"))},
			over(9, 1), session.CodeSessionLimit, 5},
		"the one that it replaces, and another": {
			[]*fsmpb.CreateSession{at(here, trustedLogin(1, "ann")), at(here, trustedLogin(2, "ann")),
				at(here, trustedLogin(3, "bob")),
				at(here, trustedLogin(4, "cid"))},
			over(9, 1), codeOK, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(putPolicy(timers("default", 3600_000, 0, 0)))
			for _, c := range c.before {
				l.must(create(c))
			}
			l.must(putPolicy(&fsmpb.PutPolicy{
				Name: "default", Mode: fsmpb.PutPolicy_MODE_MERGE, SingleSession: ptr(true), MaxSessionsPerAddress: ptr(uint32(3)),
				Caller: system()}))
			if r := l.do(create(c.login)); codeOf(r) != c.want {
				t.Errorf("the login returned %v %q, want %v", codeOf(r), fieldOf(r), c.want)
			}
			if n := census(l.m, session.Filter{}); n != c.lives {
				t.Errorf("%d sessions live, want %d", n, c.lives)
			}
		})
	}
}

// Counted permanent sessions are never evicted. If they fill a limit, all logins are rejected, including permanent
// ones.
func TestLimits_CountPermanent(t *testing.T) {
	t.Parallel()
	login := func(n int, user string, permanent bool) *fsmpb.Command {
		c := trustedLogin(n, user)
		c.Policy, c.Permanent, c.Address = "keys", permanent, goldenAddress(1)
		return create(c)
	}
	for _, onLimit := range []fsmpb.OnLimit{reject, oldest, idle} {
		for field, limit := range map[string]func(c *fsmpb.PutPolicy){
			"max_sessions_per_user":    func(c *fsmpb.PutPolicy) { c.MaxSessionsPerUser = ptr(uint32(2)) },
			"max_sessions_per_address": func(c *fsmpb.PutPolicy) { c.MaxSessionsPerAddress = ptr(uint32(2)) },
			"max_sessions":             func(c *fsmpb.PutPolicy) { c.MaxSessions = ptr(uint32(2)) },
		} {
			l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
			policy := allowing(timers("keys", 60_000, 0, 0))
			limit(policy)
			policy.OnLimit, policy.PermanentCounted = onLimit, ptr(true)
			l.must(putPolicy(policy))
			rejected := func(step string, c *fsmpb.Command) {
				t.Helper()
				if r := l.do(c); codeOf(r) != session.CodeSessionLimit || fieldOf(r) != field {
					t.Fatalf("%s, %s, %s: %v", onLimitNames[onLimit], field, step, r)
				}
				l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: 1})
			}
			l.must(login(1, "ann", true))
			l.must(login(2, "ann", false))
			if onLimit == reject {
				rejected("one of two is permanent", login(3, "ann", false))
				rejected("the same, a permanent one", login(3, "ann", true))
				l.must(revokeKey(2))
			} else {
				l.must(login(3, "ann", false)) // evicts the non-permanent one
				l.wantLive(2, false)
			}
			l.must(login(4, "ann", true))
			l.wantLive(3, false)
			rejected("two permanent ones", login(5, "ann", false))
			rejected("two permanent ones, a third", login(5, "ann", true))
			l.wantLive(1, true)
			l.wantLive(4, true)
			l.must(merge("keys", func(c *fsmpb.PutPolicy) { c.PermanentCounted = ptr(false) }))
			l.must(login(6, "ann", true))
			l.must(login(7, "ann", false))
			l.must(merge("keys", func(c *fsmpb.PutPolicy) { c.PermanentCounted = ptr(true) }))
			rejected("more than the limit", login(8, "ann", false))
			// Revoked sessions no longer count, even before they are removed.
			l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Permanent: true, Caller: system()}))
			l.must(login(9, "ann", false))
		}
	}
}

// One entry revokes the chosen session and creates the new one, or does neither.
func TestLogin_RevokesChosenSession(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ends  int // 1 and 2 are ann's, 3 is bob's, 4 has ended, 5 is unknown
		want  session.Code
		lives []int
	}{
		"one of the user's":   {1, codeOK, []int{2, 3, 9}},
		"another one":         {2, codeOK, []int{1, 3, 9}},
		"another user's":      {3, session.CodeSessionLimit, []int{1, 2, 3}},
		"one that has ended":  {4, session.CodeSessionLimit, []int{1, 2, 3}},
		"one that never was":  {5, session.CodeSessionLimit, []int{1, 2, 3}},
		"the one it replaces": {-1, codeOK, []int{2, 3, 9}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(putPolicy(timers("default", 3600_000, 0, 0)))
			for n, user := range []string{"ann", "ann", "bob", "ann"} {
				l.must(create(trustedLogin(n+1, user)))
			}
			l.must(&fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{
				RevokeSession: &fsmpb.RevokeSession{KeyHash: bytesOf(keyOf(4))}}})
			l.must(putPolicy(&fsmpb.PutPolicy{Name: "default", Mode: fsmpb.PutPolicy_MODE_MERGE,
				MaxSessionsPerUser: ptr(uint32(2)), Caller: system()}))
			login := trustedLogin(9, "ann")
			if c.ends < 0 {
				login.Replaces, c.ends = bytesOf(keyOf(-c.ends)), -c.ends
			}
			login.RevokeId = bytesOf(idOf(c.ends))
			if r := l.do(create(login)); codeOf(r) != c.want {
				t.Errorf("the login returned %v %q, want %v", codeOf(r), fieldOf(r), c.want)
			}
			for n := 1; n <= 9; n++ {
				if _, lives := l.m.SessionByKey(keyOf(n)); lives != slices.Contains(c.lives, n) {
					t.Errorf("session %d lives: %v", n, lives)
				}
			}
		})
	}
}

// Only rejecting limits are considered, because an evicting limit is expected to be full.
func TestLimitUsed(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	type usage = map[string]float64
	want := func(want usage) {
		t.Helper()
		if got := l.m.SessionLimitUsage(); !maps.Equal(got, want) {
			t.Errorf("got the usage %v, want %v", got, want)
		}
	}
	policy := func(limit uint32, o fsmpb.OnLimit) {
		l.must(putPolicy(&fsmpb.PutPolicy{
			Name: "default", Mode: fsmpb.PutPolicy_MODE_MERGE, MaxSessions: &limit, OnLimit: o, Caller: system(),
		}))
	}
	l.must(create(trustedLogin(1, "ann")))
	want(usage{"": 0})
	l.must(putLimits(&fsmpb.PutLimits{
		MaxSessions: ptr(uint32(4)), OnLimit: fsmpb.OnLimit_ON_LIMIT_REJECT, Caller: system(),
	}))
	want(usage{"": 0.25})
	policy(2, fsmpb.OnLimit_ON_LIMIT_REJECT)
	want(usage{"": 0.25, "default": 0.5})
	policy(1, fsmpb.OnLimit_ON_LIMIT_EVICT_OLDEST)
	want(usage{"": 0.25})
	l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: system()}))
	want(usage{"": 0})
}

// While expired sessions may await removal, each login at a full limit searches that limit's sessions for one.
func TestLimits_LongScansFailNoLoginAtSmallLimit(t *testing.T) {
	t.Parallel()
	const full, flood = 1000, 60
	l := newLog(t, fsm.Options{})
	crowded, single := timers("default", 3600_000, 0, 0), timers("single", 3600_000, 0, 0)
	crowded.MaxSessionsPerAddress = ptr(uint32(full))
	crowded.OnLimit = fsmpb.OnLimit_ON_LIMIT_REJECT
	single.SingleSession = ptr(true)
	l.must(putPolicy(crowded))
	l.must(putPolicy(single))
	for n := range full {
		l.must(create(at(1, trustedLogin(1+n, fmt.Sprint("user", n)))))
	}
	bystander := func(n int) *fsmpb.Command {
		c := trustedLogin(n, "ann")
		c.Policy = "single"
		return create(c)
	}
	l.must(bystander(2000))

	entry := []*fsmpb.Command{putPolicy(timers("single", 1800_000, 0, 0))} // may have expired sessions
	entry[0].GetPutPolicy().SingleSession = ptr(true)
	for n := range flood {
		entry = append(entry, create(at(1, trustedLogin(3000+n, "bob"))))
	}
	results := l.apply(append(entry, bystander(2001))...).Batches[0].Results
	if got := codeOf(results[flood]); got != session.CodeOverloaded {
		t.Fatalf("the last login at the large limit: got %q, want %q", got, session.CodeOverloaded)
	}
	if got := codeOf(results[flood+1]); got != codeOK {
		t.Errorf("the login at the small limit: got %q, want success", got)
	}
}
