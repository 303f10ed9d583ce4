package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// rotating returns a log with session 1 under a policy with the usual grace period.
func rotating(t *testing.T) *log {
	t.Helper()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	l.must(create(trustedLogin(1, "ann")))
	return l
}

// wantOpens checks whether a key is valid for session 1.
func (l *log) wantOpens(key int, want bool) {
	l.t.Helper()
	r, ok := l.m.SessionByKey(keyOf(key))
	if ok != want || (ok && r.ID != idOf(1)) {
		l.t.Fatalf("key %d opens the session: %v, want %v (%+v)", key, ok, want, r)
	}
}

// All rotations of one key, in the same entry or later, return the first successor.
func TestRotate_KeyHasOneSuccessor(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	var commands []*fsmpb.Command
	for i := range 20 {
		commands = append(commands, rotate(rotationRequest(1, 100+i)))
	}
	results := l.apply(commands...).Batches[0].Results
	l.clock += rotateGrace - 1
	results = append(results, l.must(rotate(rotationRequest(1, 200))))
	for i, r := range results {
		if codeOf(r) != codeOK || (i == 0 && len(r.Successors) != 0) {
			t.Fatalf("rotation %d: %v", i, r)
		}
		want := &fsmpb.Successor{Hash: bytesOf(keyOf(100)), Sealed: sealed(1, 100)}
		if i > 0 && (len(r.Successors) != 1 || !proto.Equal(r.Successors[0], want)) {
			t.Fatalf("rotation %d got %v, want %v", i, r.Successors, want)
		}
	}
	l.wantOpens(1, true)
	l.wantOpens(100, true)
	l.wantOpens(101, false)
	if r, _ := l.m.SessionByKey(keyOf(1)); !r.Rotate {
		t.Error("Rotate is not set for the old key")
	}
	if r, _ := l.m.SessionByKey(keyOf(100)); r.Rotate {
		t.Error("Rotate is set for the new key")
	}
}

// A key that was rotated twice leads to the current one through the intermediate key.
func TestRotate_ReturnsSuccessorChain(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	l.must(rotate(rotationRequest(1, 2)))
	l.must(rotate(rotationRequest(2, 3)))
	got := l.must(rotate(rotationRequest(1, 50))).Successors
	if len(got) != 2 || !bytes.Equal(got[0].Hash, bytesOf(keyOf(2))) || !bytes.Equal(got[0].Sealed, sealed(1, 2)) ||
		!bytes.Equal(got[1].Hash, bytesOf(keyOf(3))) || !bytes.Equal(got[1].Sealed, sealed(2, 3)) {
		t.Fatalf("got %v", got)
	}
}

// After its grace period, every command rejects a key like an unknown one, and revokes its session.
func TestSupersededKey_RevokesSession(t *testing.T) {
	t.Parallel()
	uses := map[string]func(key int) *fsmpb.Command{
		"touch":  touch,
		"logout": revokeKey,
		"rotate": func(key int) *fsmpb.Command { return rotate(rotationRequest(key, 50)) },
		"patch": func(key int) *fsmpb.Command {
			return patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(key)), Caller: system()})
		},
		"caller": func(key int) *fsmpb.Command {
			return revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: callerKey(key)})
		},
		"replacing login": func(key int) *fsmpb.Command {
			c := trustedLogin(60+key, "ann")
			c.Replaces = bytesOf(keyOf(key))
			return create(c)
		},
		"rejected replacing login": func(key int) *fsmpb.Command {
			c := trustedLogin(60+key, "ann")
			c.Replaces, c.Policy = bytesOf(keyOf(key)), "there-is-none"
			return create(c)
		},
	}
	for name, use := range uses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := rotating(t)
			l.must(rotate(rotationRequest(1, 2)))
			l.clock += rotateGrace - 1
			l.apply()
			l.wantOpens(1, true)
			l.clock++
			l.apply()
			l.wantOpens(1, false)
			l.wantOpens(2, true)
			if r, ok := l.m.SessionBySupersededKey(keyOf(1)); !ok || r.ID != idOf(1) {
				t.Fatal("the key is not reported as superseded")
			}
			unknown := l.do(use(77))
			applied := l.apply(use(1))
			if name == "replacing login" {
				unknown, applied.Batches[0].Results[0] = nil, nil // both made a session
			}
			if got := applied.Batches[0].Results[0]; !proto.Equal(got, unknown) {
				t.Fatalf("got %v, but %v for an unknown key", got, unknown)
			}
			want := fsm.EndedSession{ID: idOf(1), Number: 1, User: "ann", Cause: fsm.CauseReused}
			if len(applied.Ended) == 1 {
				want.DeadlineMS = applied.Ended[0].DeadlineMS
			}
			if !slices.Equal(applied.Ended, []fsm.EndedSession{want}) {
				t.Fatalf("ended %+v, want %+v", applied.Ended, want)
			}
			l.wantOpens(2, false)
			if st := l.m.Stats(); st.RetiredKeys != 0 || st.GraceSessions != 0 {
				t.Fatalf("left: %+v", st)
			}
			l.wantCode(touch(1), codeUnauthenticated)
			l.wantCode(touch(2), codeUnauthenticated)
		})
	}
}

// A command whose key, the session's or the service's, was valid on arrival but superseded when applied has no effect,
// and does not count as reuse.
func TestSupersededKey_ValidOnArrivalIsNotReuse(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	l.must(putUser(account("svc", "$hash", service)))
	l.must(
		create(&fsmpb.CreateSession{KeyHash: bytesOf(keyOf(5)), Id: bytesOf(idOf(5)), User: "svc", UserVersion: l.index}),
	)
	l.must(rotate(rotationRequest(1, 2)))
	l.must(rotate(rotationRequest(5, 6)))
	l.clock += rotateGrace
	l.apply()
	inTime := func(a *fsmpb.Caller) *fsmpb.Caller {
		a.Validated = true
		return a
	}
	touched := func(key int, by *fsmpb.Caller) *fsmpb.Command {
		return &fsmpb.Command{
			Kind: &fsmpb.Command_TouchSession{
				TouchSession: &fsmpb.TouchSession{KeyHash: bytesOf(keyOf(key)), Caller: by, Validated: true},
			},
		}
	}
	patched := func(key int, by *fsmpb.Caller) *fsmpb.Command {
		return patch(
			&fsmpb.PatchAttributes{
				KeyHash:   bytesOf(keyOf(key)),
				Caller:    by,
				Validated: true,
				Changes:   []*fsmpb.AttributeChange{{Name: "a", Value: []byte("1")}},
			},
		)
	}
	rotated, proved := rotationRequest(1, 50), rotationRequest(1, 51)
	proved.Reauthentication = &fsmpb.Reauthentication{UserVersion: 2}
	rotated.Validated, proved.Validated = true, true
	for name, use := range map[string]*fsmpb.Command{
		"touch": touched(1, nil), "touch by a service": touched(1,
			callerKey(6, service)), "touch by a superseded key": touched(2,
			inTime(callerKey(5, service))),
		"patch": patched(1, nil), "patch by a service": patched(1,
			callerKey(6, service)), "patch by a superseded key": patched(2,
			inTime(callerKey(5, service))),
		"rotate": rotate(rotated), "rotate by a proof": rotate(proved),
		"alter":       alter(&fsmpb.AlterSession{KeyHash: bytesOf(keyOf(1)), Validated: true}),
		"preferences": patchPreferences(&fsmpb.PatchPreferences{KeyHash: bytesOf(keyOf(1)), Validated: true}),
		"caller":      revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: inTime(callerKey(5, service))}),
	} {
		if applied := l.apply(use); codeOf(applied.Batches[0].Results[0]) != codeUnauthenticated || len(applied.Ended) > 0 {
			t.Errorf("%s: %v, ended %+v", name, applied.Batches[0].Results[0], applied.Ended)
		}
	}
	l.wantOpens(2, true)
	if _, ok := l.m.SessionByKey(keyOf(6)); !ok {
		t.Error("the service's session has ended")
	}
	if r, _ := l.m.SessionByKey(keyOf(2)); r.LastUseMS != start || len(r.Attributes) > 0 {
		t.Errorf("the last use moved by %d ms, attributes %v", r.LastUseMS-start, r.Attributes)
	}
	l.must(touched(2, callerKey(6, service)))
	l.wantCode(touch(1), codeUnauthenticated)
	l.wantOpens(2, false)
}

// A superseded key in a login is detected even if a limit rejects the login or it is a retry.
func TestSupersededKey_DetectedInRejectedLogin(t *testing.T) {
	t.Parallel()
	over := func(n int) *fsmpb.CreateSession {
		c := trustedLogin(n, "bob")
		c.Replaces = bytesOf(keyOf(1))
		return c
	}
	for name, log := range map[string]func(*log) session.Code{
		"a full limit": func(l *log) session.Code {
			full := timers("default", 3600_000, 0, 0)
			full.MaxSessionsPerUser = ptr(uint32(1))
			l.must(putPolicy(full))
			l.must(create(trustedLogin(10, "bob")))
			return codeOf(l.do(create(over(11))))
		},
		"a repetition": func(l *log) session.Code {
			request := func(c *fsmpb.CreateSession) *fsmpb.Command {
				c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
				return create(c)
			}
			l.must(request(trustedLogin(10, "bob")))
			r := l.do(request(over(11)))
			if !r.Repeated {
				t.Errorf("not repeated: %v", r)
			}
			return codeOf(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := rotating(t)
			l.must(rotate(rotationRequest(1, 2)))
			l.clock += rotateGrace
			l.apply()
			l.wantOpens(2, true)
			want := map[string]session.Code{"a full limit": session.CodeSessionLimit, "a repetition": codeOK}[name]
			if code := log(l); code != want {
				t.Fatalf("the login returned %v, want %v", code, want)
			}
			l.wantOpens(2, false)
		})
	}
}

// A session remembers its last sixteen keys. Older ones are unknown.
func TestRotate_BoundsRetiredKeys(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	for i := 1; i <= contract.MaxRetiredKeys+1; i++ {
		l.must(rotate(rotationRequest(i, i+1)))
		l.clock += rotateGrace
	}
	l.apply()
	l.wantCode(touch(1), codeUnauthenticated)
	l.wantOpens(contract.MaxRetiredKeys+2, true)
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 9})
	l.wantCode(touch(2), codeUnauthenticated)
	l.wantOpens(contract.MaxRetiredKeys+2, false)
}

// No key is dropped within its grace period, so a session that rotates too often must wait.
func TestRotate_KeepsKeysInGrace(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	for i := 1; i <= contract.MaxRetiredKeys; i++ {
		l.must(rotate(rotationRequest(i, i+1)))
		l.clock++
	}
	last := contract.MaxRetiredKeys + 1
	if r := l.do(rotate(rotationRequest(last, 50))); !errors.Is(fsm.ResultError(r), contract.ErrRotatedTooOften()) {
		t.Fatalf("got %v", r)
	}
	l.wantOpens(1, true)
	if got := l.must(rotate(rotationRequest(1, 51))).Successors; len(got) != contract.MaxRetiredKeys {
		t.Fatalf("%d successors", len(got))
	}
	l.clock = start + rotateGrace
	l.must(rotate(rotationRequest(last, 50)))
}

// The sealed successor is erased when the grace period ends, even if the session is not used.
func TestRotate_ErasesSuccessorAfterGrace(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	l.must(rotate(rotationRequest(1, 2)))
	if !bytes.Contains(snapshotOf(t, l.m), sealed(1, 2)) {
		t.Fatal("the successor is not there: this test cannot find it")
	}
	if at, ok := l.m.NextDeadlineMS(); !ok || at != start+rotateGrace {
		t.Fatalf("nothing waits for the end of the grace: %d %v", at, ok)
	}
	l.clock += rotateGrace
	l.apply()
	if bytes.Contains(snapshotOf(t, l.m), sealed(1, 2)) {
		t.Fatal("the successor is still there")
	}
	if st := l.m.Stats(); st.GraceSessions != 0 || st.RetiredKeys != 1 {
		t.Fatalf("left: %+v", st)
	}
}

// Thousands of simultaneously expiring grace periods are cleaned up in steps, but their keys are invalid at once.
func TestRotate_CleansUpGracesInSteps(t *testing.T) {
	t.Parallel()
	const sessions = 1200
	l := rotating(t)
	for i := range sessions {
		l.must(create(trustedLogin(1000+i, "ann")))
	}
	for i := range sessions {
		l.must(rotate(rotationRequest(1000+i, 5000+i)))
	}
	l.clock += rotateGrace
	for _, left := range []int{sessions - 512, sessions - 1024, 0} {
		l.apply()
		if st := l.m.Stats(); st.GraceSessions != left {
			t.Fatalf("%d graces are left, want %d", st.GraceSessions, left)
		}
		for i := range sessions {
			if _, ok := l.m.SessionByKey(keyOf(1000 + i)); ok {
				t.Fatalf("key %d works", i)
			}
		}
	}
}

// A shorter grace period also caps earlier keys: if a key is valid, so is its successor.
func TestRotate_KeyDoesNotOutliveSuccessor(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	l.must(rotate(rotationRequest(1, 2)))
	shorter := timers("default", 3600_000, 0, 0)
	shorter.RotateGraceMs = ptr(int64(300))
	l.must(putPolicy(shorter))
	l.must(rotate(rotationRequest(2, 3)))
	l.clock += 299
	l.apply()
	l.wantOpens(1, true)
	l.wantOpens(2, true)
	l.clock++
	l.apply()
	l.wantOpens(1, false)
	l.wantOpens(2, false)
	none := timers("default", 3600_000, 0, 0)
	none.RotateGraceMs = ptr(int64(0))
	l.must(putPolicy(none))
	l.must(rotate(rotationRequest(3, 4)))
	l.wantOpens(3, false)
	l.wantOpens(4, true)
}

// A retried login invalidates the first response's key, and all keys that lead to it.
func TestLoginRetry_EndsGracePeriods(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	request := func(n int) *fsmpb.Command {
		c := trustedLogin(n, "bob")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
		return create(c)
	}
	l.must(request(10))
	l.must(rotate(rotationRequest(10, 11)))
	if r := l.must(request(12)); !r.Repeated {
		t.Fatalf("got %v", r)
	}
	for key, want := range map[int]bool{10: false, 11: false, 12: true} {
		if _, ok := l.m.SessionByKey(keyOf(key)); ok != want {
			t.Errorf("key %d works: %v, want %v", key, ok, want)
		}
	}
}

// A client may still hold the first response's key after a retry. That key is invalid, but within its grace period it
// is no sign of theft, so the session stays. A key superseded before the retry still revokes it.
func TestLoginRetry_EarlierKeysDoNotRevoke(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	request := func(n int) *fsmpb.Command {
		c := trustedLogin(n, "bob")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
		return create(c)
	}
	l.must(request(10))
	l.must(rotate(rotationRequest(10, 11)))
	l.clock += rotateGrace
	l.must(rotate(rotationRequest(11, 12)))
	l.must(rotate(rotationRequest(12, 13)))
	l.must(request(14))
	for _, key := range []int{11, 12, 13} {
		l.wantCode(rotate(rotationRequest(key, 20)), codeUnauthenticated)
		if _, ok := l.m.SessionByKey(keyOf(14)); !ok {
			t.Fatalf("key %d ended the session", key)
		}
	}
	l.wantCode(rotate(rotationRequest(10, 20)), codeUnauthenticated)
	if _, ok := l.m.SessionByKey(keyOf(14)); ok {
		t.Error("a key that was superseded before the repetition did not end the session")
	}
}

func TestRotate_RejectsMalformed(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	l.must(create(trustedLogin(2, "bob")))
	l.must(rotate(rotationRequest(2, 3)))
	for name, c := range map[string]struct {
		change func(c *fsmpb.RotateSession)
		want   session.Code
	}{
		"no successor":   {func(c *fsmpb.RotateSession) { c.SuccessorHash = nil }, codeInvalid},
		"nothing sealed": {func(c *fsmpb.RotateSession) { c.SealedSuccessor = nil }, codeInvalid},
		"too much sealed": {func(c *fsmpb.RotateSession) { c.SealedSuccessor = append(c.SealedSuccessor, 0) },
			codeInvalid},
		"no key":            {func(c *fsmpb.RotateSession) { c.KeyHash = nil }, codeInvalid},
		"itself":            {func(c *fsmpb.RotateSession) { c.SuccessorHash = bytesOf(keyOf(1)) }, codeConflict},
		"another's key":     {func(c *fsmpb.RotateSession) { c.SuccessorHash = bytesOf(keyOf(3)) }, codeConflict},
		"another's retired": {func(c *fsmpb.RotateSession) { c.SuccessorHash = bytesOf(keyOf(2)) }, codeConflict},
		"unknown":           {func(c *fsmpb.RotateSession) { c.KeyHash = bytesOf(keyOf(9)) }, codeUnauthenticated},
		"trusted without caller": {func(c *fsmpb.RotateSession) {
			c.Reauthentication = &fsmpb.Reauthentication{Trusted: true}
		},
			codeInvalid},
		"password of no user": {func(c *fsmpb.RotateSession) { c.Reauthentication = &fsmpb.Reauthentication{} },
			codeConflict},
		"trusted by a plain user": {func(c *fsmpb.RotateSession) {
			c.Reauthentication, c.Caller = &fsmpb.Reauthentication{Trusted: true}, callerKey(3)
		}, codeForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			m := rotationRequest(1, 40)
			c.change(m)
			before := l.m.Stats()
			l.wantCode(rotate(m), c.want)
			l.wantOpens(1, true)
			if after := l.m.Stats(); after != before {
				t.Fatalf("%+v became %+v", before, after)
			}
		})
	}
}

// Restore rejects key histories that Apply cannot produce.
func TestRestore_RejectsInvalidKeyHistory(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	for i := 1; i <= 3; i++ {
		l.must(rotate(rotationRequest(i, i+1)))
	}
	data := snapshotOf(t, l.m)
	with := func(change func(retired []*fsmpb.RetiredKey)) []byte {
		return forge(t, data, block.Sessions, func(s *fsmpb.SnapshotSession) { change(s.Session.Retired) })
	}
	for name, corrupt := range map[string][]byte{
		"twice the same retired key": with(func(k []*fsmpb.RetiredKey) { k[1].Hash = k[0].Hash }),
		"its own key is retired":     with(func(k []*fsmpb.RetiredKey) { k[1].Hash = bytesOf(keyOf(4)) }),
		"an endless grace":           with(func(k []*fsmpb.RetiredKey) { k[2].GraceMs = start + 3600_001 }),
		"graces that fall":           with(func(k []*fsmpb.RetiredKey) { k[0].GraceMs++ }),
	} {
		t.Run(name, func(t *testing.T) {
			if bytes.Equal(corrupt, data) {
				t.Fatal("the snapshot was not modified")
			}
			wantRestoreRejected(t, l.m, corrupt)
		})
	}
}

// Rotation data is freed with the session.
func TestRotate_FreesHistoryWithSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for round := range 3 {
		for i := range 50 {
			l.must(create(trustedLogin(i+1000*round, fmt.Sprintf("user-%d", i))))
			l.must(rotate(rotationRequest(i+1000*round, 100+i+1000*round)))
			l.must(rotate(rotationRequest(100+i+1000*round, 200+i+1000*round)))
		}
		for i := range 50 {
			l.must(revokeKey(200 + i + 1000*round))
		}
	}
	if st := l.m.Stats(); st.Sessions != 0 || st.RetiredKeys != 0 || st.GraceSessions != 0 || st.BlobBytes != 0 ||
		st.UsersWithoutAccount != 0 {
		t.Fatalf("left: %+v", st)
	}
}
