package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

func TestPolicy_ShorterTimeoutAppliesAtOnce(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 60_000, 0, 0)))
	l.must(create(trustedLogin(1, "ann")))
	l.clock += 30_000
	l.must(create(trustedLogin(2, "ann")))
	l.must(putPolicy(timers("default", 20_000, 0, 0)))
	l.wantLive(1, false)
	l.wantLive(2, true)
	if r, _ := l.m.SessionByKey(keyOf(2)); r.DeadlineMS != l.clock+20_000 || r.IdleMS != 20_000 {
		t.Fatalf("got %+v", r)
	}
	if ended := l.apply().Ended; len(ended) != 1 || ended[0].ID != idOf(1) {
		t.Fatalf("ended %+v", ended)
	}
}

// Sessions that had expired when a timeout was lengthened stay dead, even if not yet removed. The rest live longer.
func TestPolicy_LongerTimeoutRevivesNothing(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
	l.must(putPolicy(timers("default", 2000, 0, 0)))
	for i := range 6 {
		l.must(create(trustedLogin(i, "ann")))
	}
	l.clock += 1000
	l.must(create(trustedLogin(10, "ann")))
	l.clock += 1000
	l.must(putPolicy(timers("default", 60_000, 0, 0))) // ends one of six
	for range 2 {
		for i := range 6 {
			l.wantLive(i, false)
			l.wantCode(touch(i), codeUnauthenticated)
		}
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: 1})
	}
	l.wantLive(10, true)
	if st := l.m.Stats(); st.Sessions != 1 {
		t.Fatalf("the dead were not removed: %+v", st)
	}
	l.clock += 58_999
	l.apply()
	l.wantLive(10, true)
	l.clock++ // used at 1,000: until 61,000
	l.apply()
	l.wantLive(10, false)
}

func TestPolicy_NeverPostponesAbsoluteExpiry(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	end := func(n int) int64 {
		t.Helper()
		r, ok := l.m.SessionByKey(keyOf(n))
		if !ok {
			t.Fatalf("session %d is gone", n)
		}
		return r.AbsoluteExpiryMS - r.CreatedMS
	}
	want := func(lifetimes ...int64) {
		t.Helper()
		for n, lifetime := range lifetimes {
			if got := end(n); got != lifetime {
				t.Fatalf("session %d lives %d ms, want %d", n, got, lifetime)
			}
		}
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	}
	put := func(lifetime int64) { l.must(putPolicy(timers("default", 0, lifetime, 0))) }
	next := 0
	made := func() { l.must(create(trustedLogin(next, "ann"))); next++ }
	put(40_000)
	made()
	want(40_000)
	put(60_000) // all within one millisecond
	want(40_000)
	made()
	want(40_000, 60_000)
	put(50_000)
	want(40_000, 50_000)
	l.clock += 10
	made()
	put(90_000)
	made()
	want(40_000, 50_000, 50_000, 90_000)
	put(45_000)
	want(40_000, 45_000, 45_000, 45_000)
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	made()
	want(40_000, 45_000, 45_000, 45_000)
	if r, _ := l.m.SessionByKey(keyOf(4)); r.AbsoluteExpiryMS != 0 {
		t.Fatalf("got %+v", r)
	}
	l.clock = start + 50_000
	if ended := l.apply().Ended; len(ended) != 4 {
		t.Fatalf("ended %+v", ended)
	}
	l.wantLive(4, true)
}

func TestPolicy_BoundsLifetimeSteps(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	var r *fsmpb.Result
	n := 0
	for ; n < 100; n++ {
		l.must(create(trustedLogin(n, "ann")))
		if r = l.do(putPolicy(timers("default", 0, 50_000_000+int64(n)*1000, 0))); codeOf(r) != codeOK {
			break
		}
	}
	if codeOf(r) != codeConflict || n != 64 {
		t.Fatalf("after %d: %v", n, r)
	}
	if p, _ := l.m.Policy("default"); p.AbsoluteLifetime.Milliseconds() != 50_000_000+63*1000 {
		t.Fatalf("the rejected change left %+v", p)
	}
	l.must(putPolicy(timers("default", 0, 50_000_000, 0))) // shorter for all: nothing to remember
	l.must(putPolicy(timers("default", 0, 60_000_000, 0)))
}

func TestPolicy_CreateMergeDelete(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	if got := l.m.Policies(); len(got) != 0 {
		t.Fatalf("policies from nowhere: %+v", got)
	}
	r := l.must(create(trustedLogin(1, "ann"))).GetSession()
	if r.IdleMs != policyfield.DefaultIdleTimeout.Milliseconds() {
		t.Fatalf("before a policy is stored: %v", r)
	}
	web := timers("web", 60_000, 0, -1)
	web.Mode = fsmpb.PutPolicy_MODE_CREATE
	v := l.must(putPolicy(web)).GetVersion()
	l.wantCode(putPolicy(web), codeExists)
	first := timers("default", 60_000, 0, -1)
	first.Mode = fsmpb.PutPolicy_MODE_CREATE
	l.must(putPolicy(first)) // it was not stored yet
	l.wantCode(putPolicy(first), codeExists)
	merge := &fsmpb.PutPolicy{
		Name:            "web",
		Mode:            fsmpb.PutPolicy_MODE_MERGE,
		AbsoluteMs:      ptr(int64(7000_000)),
		ExpectedVersion: &v,
		Caller:          system(),
	}
	l.must(putPolicy(merge))
	l.wantCode(putPolicy(merge), codeVersion)
	p, _ := l.m.Policy("web")
	if p.IdleTimeout.Milliseconds() != 60_000 || p.AbsoluteLifetime.Milliseconds() != 7000_000 ||
		p.TouchWindow != session.TouchWindowAuto {
		t.Fatalf("merged: %+v", p)
	}
	c := trustedLogin(2, "ann")
	c.Policy = "web"
	l.must(create(c))
	deleted := deletePolicy(&fsmpb.DeletePolicy{Name: "web", Caller: system()})
	l.wantCode(deleted, codeConflict)
	l.must(revokeKey(2))
	l.must(
		putUser(
			&fsmpb.PutUser{
				Name:     "bob",
				Mode:     fsmpb.PutUser_MODE_CREATE,
				Policies: &fsmpb.NameList{Names: []string{"web"}},
				Caller:   system(),
			},
		),
	)
	l.wantCode(deleted, codeConflict)
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "bob", Caller: system()}))
	l.must(deleted)
	if got := l.m.Policies(); len(got) != 1 || got[0].Name != "default" {
		t.Fatalf("left: %+v", got)
	}
}

func TestPolicy_CountIsBounded(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range contract.MaxPolicies - 1 {
		l.must(putPolicy(timers(fmt.Sprintf("p%d", i), 1000, 0, 0)))
	}
	l.wantCode(putPolicy(timers("one-more", 1000, 0, 0)), codeTooLarge)
	c := trustedLogin(1, "ann")
	c.Policy = "p254"
	l.must(create(c))
	m := restored(t, snapshotOf(t, l.m), fsm.Options{})
	if r, ok := m.SessionByKey(keyOf(1)); !ok || r.Policy != "p254" {
		t.Fatalf("restored %+v", r)
	}
}

// Users log in under their own policies; services and admins may choose any.
func TestLogin_ChoosesPolicy(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("web", 60_000, 0, 0)))
	l.must(putPolicy(timers("app", 60_000, 0, 0)))
	for _, preset := range contract.Presets() {
		l.must(putPolicy(timers(preset.Name, 60_000, 0, 0)))
	}
	ann := account("ann", "hash")
	ann.Policies = &fsmpb.NameList{Names: []string{"web", "default"}}
	v := l.must(putUser(ann)).GetVersion()
	w := l.must(putUser(account("bob", "hash"))).GetVersion()
	as := func(n int, user string, version uint64, policy string) *fsmpb.Command {
		c := loginRequest(n, user, version)
		c.GetCreateSession().Policy = policy
		return c
	}
	for n, c := range []struct {
		command *fsmpb.Command
		want    string
	}{
		{as(0, "ann", v, ""), "web"}, {as(1, "ann", v, "default"), "default"}, {as(2, "ann", v, "app"), ""},
		{as(3, "bob", w, ""), "default"}, {as(4, "bob", w, "default"), "default"}, {as(5, "bob", w, "web"), ""},
		// A user without a policy list may use every protocol's policy.
		{as(10, "bob", w, contract.PresetNetX), "netx"}, {as(11, "bob", w, contract.PresetFairCom), "faircom"},
		{as(12, "bob", w, contract.PresetLiveJournalShort), "livejournal-short"},
		{as(13, "bob", w, contract.PresetLiveJournalLong), "livejournal-long"},
		{as(14, "bob", w, contract.PresetTokenizer), "tokenizer"}, {as(15, "bob", w, contract.PresetFlowTraq), "flowtraq"},
		{as(16, "bob", w, "high-value"), ""}, {as(17, "ann", v, contract.PresetNetX), ""},
	} {
		if c.want == "" {
			l.wantCode(c.command, codeForbidden)
			continue
		}
		if got := l.must(c.command).GetSession().Policy; got != c.want {
			t.Fatalf("%d: policy %q, want %q", n, got, c.want)
		}
	}
	chosen := trustedLogin(9, "bob")
	chosen.Policy = "app"
	l.must(create(chosen))
}

// Over random histories and changes, the sessions predicted to expire at once are those that the next entries remove,
// and the preview changes nothing.
func TestPreviewPolicy_MatchesChange(t *testing.T) {
	t.Parallel()
	ended, sooner := 0, 0
	for seed := range uint64(10) {
		h := newHistory(7000 + seed)
		l := newLog(t, fsm.Options{HashSeed: seed})
		for _, name := range historyPolicies {
			l.must(putPolicy(timers(name, 1_800_000, 0, -1)))
		}
		for range 150 {
			l.clock += h.advance()
			l.apply(h.entry()...)
		}
		for _, p := range l.m.Policies() {
			before := deadlines(l.m, p.Name)
			change := p
			change.TouchWindow = session.TouchWindowAuto
			change.IdleTimeout = time.Duration(1+h.IntN(30)) * time.Second
			change.AbsoluteLifetime = time.Duration(h.IntN(3)*(1+h.IntN(60))) * time.Second
			change.InactivityTimeout = 0
			got, err := l.m.PreviewPolicy(change, 0, func() bool { return true })
			if err != nil {
				t.Fatal(err)
			}
			if again := deadlines(l.m, p.Name); fmt.Sprint(again) != fmt.Sprint(before) {
				t.Fatalf("seed %d: the preview of %s has changed deadlines", seed, p.Name)
			}
			l.must(putPolicy(timers(p.Name, change.IdleTimeout.Milliseconds(), change.AbsoluteLifetime.Milliseconds(), -1)))
			after := deadlines(l.m, p.Name)
			want := fsm.PolicyEffect{Sessions: len(before)}
			for id, end := range before {
				next, lives := after[id]
				switch {
				case !lives:
					want.EndNow++
				case next != 0 && (end == 0 || next < end):
					want.EndSooner++
				}
			}
			if got != want {
				t.Fatalf("seed %d, %s: previewed %+v, and it came to %+v", seed, p.Name, got, want)
			}
			ended, sooner = ended+got.EndNow, sooner+got.EndSooner
		}
	}
	if ended == 0 || sooner == 0 {
		t.Fatalf("no change ended a session (%d), or none sooner (%d)", ended, sooner)
	}
}

// deadlines returns the deadlines of a policy's active sessions; 0 = never.
func deadlines(m *fsm.Machine, policy string) map[session.ID]int64 {
	out := map[session.ID]int64{}
	for _, permanent := range []bool{false, true} {
		for after, done := uint64(0), false; !done; {
			var part []fsm.SessionRecord
			part, after, done = m.ListClusterSessions(
				session.Filter{Policy: policy, Permanent: permanent}, after, 0, session.MaxPageSize, fsm.MaxScan)
			for _, r := range part {
				out[r.ID] = r.DeadlineMS
			}
		}
	}
	return out
}
