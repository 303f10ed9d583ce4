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

func TestReauthenticate_RotatesAndSetsAuthTime(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	v := l.must(putUser(account("ann", "hash", plain))).GetVersion()
	made := l.must(loginRequest(1, "ann", v)).GetSession()
	if made.AuthMs != start || !slices.Equal(made.Methods, []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD}) {
		t.Fatalf("created %v", made)
	}
	l.clock += 5000
	l.must(rotate(rotationRequest(1, 2)))
	retry := func(key, successor int, version uint64) *fsmpb.RotateSession {
		c := rotationRequest(key, successor)
		c.Reauthentication = &fsmpb.Reauthentication{UserVersion: version}
		return c
	}
	l.wantCode(rotate(retry(1, 3, v)), codeConflict) // the holder of the successor would lose its key
	l.wantCode(rotate(retry(2, 3, v-1)), codeConflict)
	if r, _ := l.m.SessionByKey(keyOf(2)); r.AuthMS != start {
		t.Fatalf("authenticated at %d without a password", r.AuthMS)
	}
	r := l.must(rotate(retry(2, 3, v))).GetSession()
	if r.AuthMs != start+5000 || r.CreatedMs != start {
		t.Fatalf("reauthenticated: %v", r)
	}
	trusted := rotationRequest(3, 4)
	trusted.Caller, trusted.Reauthentication = system(), &fsmpb.Reauthentication{Trusted: true}
	l.clock += 100
	r = l.must(rotate(trusted)).GetSession()
	if r.AuthMs != start+5100 ||
		!slices.Equal(r.Methods, []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD, fsmpb.Method_METHOD_SERVICE}) {
		t.Fatalf("trusted reauthentication: %v", r)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	if r, ok := l.m.SessionByKey(keyOf(4)); !ok || r.AuthMS != start+5100 || len(r.Methods) != 2 {
		t.Fatalf("restored: %+v", r)
	}
	for _, key := range []int{1, 2, 3} {
		if _, ok := l.m.SessionByKey(keyOf(key)); ok {
			t.Fatalf("key %d from before works", key)
		}
	}
}
