package fsm_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	fsmentry "github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// with gives a policy's command more fields.
func with(c *fsmpb.PutPolicy, more func(*fsmpb.PutPolicy)) *fsmpb.Command {
	more(c)
	return putPolicy(c)
}

// merge changes one policy by some fields.
func merge(name string, more func(*fsmpb.PutPolicy)) *fsmpb.Command {
	return with(&fsmpb.PutPolicy{Name: name, Mode: fsmpb.PutPolicy_MODE_MERGE, Caller: system()}, more)
}

// endsAt steps the clock by milliseconds around at: the session must be active before it and expire at it.
func (l *log) endsAt(n int, at int64, cause fsm.SessionEndCause) {
	l.t.Helper()
	l.clock = at - 1
	l.apply()
	l.wantLive(n, true)
	if next, ok := l.m.NextDeadlineMS(); !ok || next != at {
		l.t.Fatalf("next deadline %d %v, want %d", next-start, ok, at-start)
	}
	l.clock = at
	ended := l.apply().Ended
	if len(ended) != 1 || ended[0].ID != idOf(n) || ended[0].Cause != cause || ended[0].DeadlineMS != at {
		l.t.Fatalf("ended %+v, want session %d at %d by %v", ended, n, at, cause)
	}
	l.wantLive(n, false)
}

func TestPermanent_EndsOnlyByRevocation(t *testing.T) {
	t.Parallel()
	all := session.Filter{Permanent: true}
	for name, c := range map[string]struct {
		end  *fsmpb.Command
		left bool
	}{
		"another password": {putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, PasswordHash: ptr("new"),
			Caller: system()}), true},
		"password, with revocation": {putUser(
			&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, PasswordHash: ptr("new"),
				RevokePermanent: true, Caller: system()}), false},
		"the others revoked": {revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: system()}), true},
		"revoked": {revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Permanent: true, Caller: system()}),
			false},
		"disabled": {putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: ptr(true),
			Caller: system()}), false},
		"deleted":        {deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}), false},
		"shorter timers": {putPolicy(timers("default", 1000, 1000, 0)), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{RemovalsPerEntry: 2})
			l.must(with(timers("default", 5000, 9000, 0), func(p *fsmpb.PutPolicy) {
				p.PermanentAllowed, p.InactivityMs = ptr(true), ptr(int64(5000))
			}))
			l.must(putUser(account("ann", "old")))
			for n := range 4 {
				p := trustedLogin(n, "ann")
				p.Permanent = true
				if st := l.must(create(p)).GetSession(); !st.Permanent || st.DeadlineMs != 0 || st.IdleMs != 0 ||
					st.AbsoluteExpiryMs != 0 {
					t.Fatalf("created %v", st)
				}
				l.must(create(trustedLogin(10+n, "ann")))
			}
			l.must(c.end)
			l.clock += 1_000_000_000 // long after every timer
			for range 8 {
				l.apply()
			}
			want := 0
			if c.left {
				want = 4
			}
			for n := range 4 {
				l.wantLive(n, c.left)
				l.wantLive(10+n, false)
			}
			if got, _, _ := l.m.ListSessions(all, 0, 0, 10, 100); len(got) != want {
				t.Fatalf("%d are listed, want %d", len(got), want)
			}
			if st := l.m.Stats(); st.Sessions != want || st.PendingPurges != 0 {
				t.Fatalf("left: %+v", st)
			}
		})
	}
}

func TestSession_IdleTimeoutOverride(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 10_000, 0, 500)))
	ann := l.must(putUser(account("ann", "hash"))).GetVersion()
	root := l.must(putUser(account("root", "hash", fsmpb.Role_ROLE_SERVICE))).GetVersion()
	own := func(c *fsmpb.Command, idle int64) *fsmpb.Command { c.GetCreateSession().IdleMs = &idle; return c }
	for name, c := range map[string]struct {
		command *fsmpb.Command
		want    session.Code
	}{
		"longer, by a user":  {own(loginRequest(20, "ann", ann), 10_001), codeForbidden},
		"none, by a user":    {own(loginRequest(20, "ann", ann), 0), codeForbidden},
		"below the least":    {own(loginRequest(20, "ann", ann), 999), codeInvalid},
		"below nothing":      {own(loginRequest(20, "ann", ann), -1), codeInvalid},
		"beyond the most":    {own(loginRequest(20, "root", root), contract.MaxTimeout.Milliseconds()+1), codeInvalid},
		"beyond all numbers": {own(loginRequest(20, "root", root), 1<<62), codeInvalid},
		"permanent, with timer": {own(create(func() *fsmpb.CreateSession {
			c := trustedLogin(20,
				"ann")
			c.Permanent = true
			return c
		}()), 5000), codeInvalid},
	} {
		if r := l.do(c.command); codeOf(r) != c.want {
			t.Errorf("%s: got %v %q, want %v", name, codeOf(r), fieldOf(r), c.want)
		}
	}
	l.must(own(loginRequest(1, "ann", ann), 3000))
	l.must(own(loginRequest(2, "root", root), 40_000))
	l.must(own(create(trustedLogin(3, "ann")), 0))
	l.must(create(trustedLogin(4, "ann")))
	l.must(putPolicy(timers("default", 20_000, 0, 0))) // affects only the other sessions
	l.endsAt(1, start+3000+500, fsm.CauseIdle)
	l.endsAt(4, start+20_000, fsm.CauseIdle)
	l.must(touch(2))
	if r, _ := l.m.SessionByKey(keyOf(2)); r.IdleMS != 40_000 || r.DeadlineMS != l.clock+40_500 {
		t.Fatalf("got %+v", r)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.endsAt(2, l.clock+40_500, fsm.CauseIdle)
	l.clock += 1_000_000_000
	l.apply()
	l.wantLive(3, true)
	l.must(putPolicy(timers("default", 20_000, 5000, 0))) // the absolute lifetime applies to all
	l.wantLive(3, false)
}

// Thousands of sessions of three policies, used and revoked at random, restored in between, end in the order (deadline,
// id).
func TestExpiry_OrderedByDeadlineAndID(t *testing.T) {
	t.Parallel()
	const sessions = 12_000
	random := rand.New(rand.NewPCG(7, 8))
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 60_000, 0, 0)))
	l.must(putPolicy(timers("both", 50_000, 70_000, 1000)))
	l.must(putPolicy(timers("age", 0, 65_000, 0)))
	policies := []string{"default", "both", "age"}
	for i := 0; i < sessions; i += 100 {
		var commands []*fsmpb.Command
		for j := range 100 {
			c := trustedLogin(i+j, "user")
			c.Policy = policies[random.IntN(3)]
			commands = append(commands, create(c))
		}
		for range 60 {
			commands = append(commands, touch(random.IntN(i+100)))
		}
		for range 20 {
			commands = append(commands, revokeKey(random.IntN(i+100)))
		}
		l.apply(commands...)
		l.clock += int64(random.IntN(3)) * 100
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 5})
	// Lengthen all timers: unexpired sessions stay in order.
	l.must(putPolicy(timers("both", 55_000, 80_000, 2000)))
	type end struct {
		id       session.ID
		deadline int64
	}
	var want, got []end
	for i := range sessions {
		if r, ok := l.m.SessionByKey(keyOf(i)); ok {
			want = append(want, end{r.ID, r.DeadlineMS})
		}
	}
	slices.SortFunc(want, func(a, b end) int {
		return cmp.Or(cmp.Compare(a.deadline, b.deadline), bytes.Compare(a.id[:], b.id[:]))
	})
	for len(got) < len(want) {
		l.clock += int64(random.IntN(4000))
		applied := l.apply()
		if len(applied.Ended) > fsm.DefaultRemovalsPerEntry {
			t.Fatalf("one entry ended %d", len(applied.Ended))
		}
		for _, e := range applied.Ended {
			got = append(got, end{e.ID, e.DeadlineMS})
		}
		if next, ok := l.m.NextDeadlineMS(); ok != (len(got) < len(want)) || (ok && next != want[len(got)].deadline) {
			t.Fatalf("next deadline is %d", next)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatal("the sessions ended in another order")
	}
	if st := l.m.Stats(); st.Sessions != 0 || st.UsersWithoutAccount != 0 || st.Addresses != 0 || st.BlobBytes != 0 {
		t.Fatalf("something is left: %+v", st)
	}
}

// An entry removes as many sessions as its budget allows, up to the maximum. Entries without one use the default.
func TestExpiry_EntryBudget(t *testing.T) {
	t.Parallel()
	const sessions = fsmentry.MaxRemovals + 500
	l := newLog(t, fsm.Options{RemovalsPerEntry: 7})
	for first := 0; first < sessions; first += 500 {
		var commands []*fsmpb.Command
		for n := first; n < min(first+500, sessions); n++ {
			commands = append(commands, create(trustedLogin(n, fmt.Sprintf("user%d", n/100))))
		}
		l.apply(commands...)
	}
	l.clock += 24 * 3600_000
	for _, c := range []struct {
		budget uint32
		want   int
	}{{0, 7}, {1, 1}, {300, 300}, {fsmentry.MaxRemovals, fsmentry.MaxRemovals}, {300,
		sessions - 7 - 1 - 300 - fsmentry.MaxRemovals}, {300, 0}} {
		l.ends = c.budget
		if len(l.apply().Ended) != c.want {
			t.Errorf("an entry with budget %d left %d sessions, want it to remove %d", c.budget, l.m.Stats().Sessions, c.want)
		}
	}
}

func (l *log) wantLive(n int, want bool) {
	l.t.Helper()
	r, byKey := l.m.SessionByKey(keyOf(n))
	_, byID := l.m.SessionByID(idOf(n))
	if byKey != want || byID != want {
		l.t.Fatalf("session %d is there by key: %v, by id: %v, want %v (%+v)", n, byKey, byID, want, r)
	}
}

func TestSession_UseExtendsAndLogExpires(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 2000, 0, 100)))
	made := l.must(create(trustedLogin(1, "ann"))).GetSession()
	if made.DeadlineMs != start+2100 || made.Number != 1 || made.AbsoluteExpiryMs != 0 || made.CreatedMs != start {
		t.Fatalf("created: %v", made)
	}
	l.clock += 2099
	l.apply()
	l.wantLive(1, true)
	l.must(touch(1))
	l.clock += 2099
	l.apply()
	if r, ok := l.m.SessionByKey(keyOf(1)); !ok || r.DeadlineMS != start+2099+2100 {
		t.Fatalf("after the touch: %+v %v", r, ok)
	}
	l.clock++
	applied := l.apply()
	if len(applied.Ended) != 1 || applied.Ended[0].Cause != fsm.CauseIdle || applied.Ended[0].User != "ann" {
		t.Fatalf("ended: %+v", applied.Ended)
	}
	l.wantLive(1, false)
	l.wantCode(touch(1), codeUnauthenticated)
}

func TestSession_UseKeepsAbsoluteExpiry(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 2000, 5000, 0)))
	l.must(create(trustedLogin(1, "ann")))
	for range 4 {
		l.clock += 1249
		l.must(touch(1))
	}
	l.clock = start + 5000
	if ended := l.apply().Ended; len(ended) != 1 || ended[0].Cause != fsm.CauseAbsolute ||
		ended[0].DeadlineMS != start+5000 {
		t.Fatalf("ended: %+v", ended)
	}
}

// A session is invalid from the entry whose clock passes its deadline, even if it is removed later.
func TestSession_InvalidBeforeRemoval(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{RemovalsPerEntry: 2})
	l.must(putPolicy(timers("default", 2000, 0, 0)))
	for i := range 7 {
		l.must(create(trustedLogin(i, "ann")))
	}
	l.clock += 2000
	if ended := len(l.apply().Ended); ended != 2 {
		t.Fatalf("%d ended, want 2", ended)
	}
	for i := range 7 {
		l.wantLive(i, false)
	}
	if items, _, done := l.m.ListSessions(session.Filter{}, 0, 0, 10, 100); len(items) != 0 || !done {
		t.Fatalf("the list shows %d ended sessions", len(items))
	}
	if at, ok := l.m.NextDeadlineMS(); !ok || at != start+2000 {
		t.Fatalf("next deadline %d %v", at, ok)
	}
	for _, want := range []int{2, 2, 1, 0} {
		if ended := len(l.apply().Ended); ended != want {
			t.Fatalf("%d ended, want %d", ended, want)
		}
	}
}

// G3: nothing that was in flight brings an ended session back.
func TestSession_IsNeverRevived(t *testing.T) {
	t.Parallel()
	ends := map[string]*fsmpb.Command{
		"logout":      revokeKey(1),
		"by id":       revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(1)), Caller: system()}),
		"by ids":      revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{bytesOf(idOf(1))}, Caller: system()}),
		"all of user": revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: system()}),
		"disabled": putUser(
			&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: ptr(true), Caller: system()},
		),
		"new password": putUser(
			&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, PasswordHash: ptr("new"), Caller: system()},
		),
		"deleted": deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}),
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
			l.must(putUser(account("ann", "old")))
			first := trustedLogin(1, "ann")
			first.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
			l.must(create(first))
			// Later commands in the same entry do not find the session either.
			repeated := patch(
				&fsmpb.PatchAttributes{
					KeyHash: bytesOf(keyOf(1)),
					Caller:  nil,
					Changes: []*fsmpb.AttributeChange{{Name: "a", Value: []byte("1")}},
				},
			)
			results := l.apply(end, touch(1), repeated).Batches[0].Results
			if codeOf(results[0]) != codeOK || codeOf(results[1]) != codeUnauthenticated ||
				codeOf(results[2]) != codeUnauthenticated {
				t.Fatalf("got %v", results)
			}
			l.wantLive(1, false)
			// The old keys stay invalid after the user is enabled or recreated.
			l.do(
				putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: ptr(false), Caller: system()}),
			)
			l.do(putUser(account("ann", "other")))
			l.wantLive(1, false)
			l.wantCode(touch(1), codeUnauthenticated)
			// A retried request creates a new session instead of reviving the old one.
			retry := trustedLogin(2, "ann")
			retry.Idempotency = first.Idempotency
			r := l.must(create(retry))
			if r.Repeated || r.GetSession().Number != 2 {
				t.Fatalf("the retry got %v", r)
			}
			l.wantLive(1, false)
			l.wantLive(2, true)
			for range 5 {
				l.apply()
			}
			if st := l.m.Stats(); st.Sessions != 1 || st.PendingPurges != 0 {
				t.Fatalf("left: %+v", st)
			}
		})
	}
}
