package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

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

func TestPolicy_BoundsPastLifetimes(t *testing.T) {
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
