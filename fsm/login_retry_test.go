package fsm_test

import (
	"bytes"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

func TestLoginRetry_ReturnsSessionWithNewKey(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	request := func(n int, body int) *fsmpb.Command {
		c := trustedLogin(n, "ann")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(body))}
		return create(c)
	}
	first := l.must(request(1, 60)).GetSession()
	retry := l.must(request(2, 60))
	if !retry.Repeated || !bytes.Equal(retry.GetSession().Id, first.Id) {
		t.Fatalf("got %v", retry)
	}
	if _, ok := l.m.SessionByKey(keyOf(1)); ok {
		t.Fatal("the first key still works")
	}
	if r, ok := l.m.SessionByKey(keyOf(2)); !ok || r.ID != idOf(1) {
		t.Fatal("the new key does not work")
	}
	l.wantCode(request(3, 61), codeIdempotency)
	l.clock += contract.IdempotencyLifetime.Milliseconds() - 1
	if r := l.must(request(4, 60)); !r.Repeated {
		t.Fatal("forgotten early")
	}
	l.clock++
	if r := l.must(request(5, 61)); r.Repeated || r.GetSession().Number != 2 {
		t.Fatalf("remembered for too long: %v", r)
	}
}

// Expired records are pruned in steps. One that awaits pruning is ignored, and pruning it does not affect its
// replacement.
func TestIdempotency_PrunesInSteps(t *testing.T) {
	t.Parallel()
	const records = 5000
	l := newLog(t, fsm.Options{})
	request := func(n, scope int) *fsmpb.Command {
		c := trustedLogin(n, "ann")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(-scope)), BodyHash: bytesOf(keyOf(0))}
		return create(c)
	}
	for first := 1; first <= records; first += 500 {
		var commands []*fsmpb.Command
		for n := first; n < first+500; n++ {
			commands = append(commands, request(n, n))
		}
		l.apply(commands...)
	}
	l.clock += contract.IdempotencyLifetime.Milliseconds()
	if r := l.must(request(10_000, records)); r.Repeated {
		t.Fatal("an outdated record was used")
	}
	if st := l.m.Stats(); st.IdempotencyRecords <= 1 || st.IdempotencyRecords >= records {
		t.Fatalf("%d records are left after one entry", st.IdempotencyRecords)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	for range 3 {
		l.apply()
	}
	if st := l.m.Stats(); st.IdempotencyRecords != 1 {
		t.Fatalf("%d records are left", st.IdempotencyRecords)
	}
	if r := l.must(request(10_001, records)); !r.Repeated || r.GetSession().Number != records+1 {
		t.Fatalf("the new record was lost: %v", r)
	}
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
