package fsm_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

func TestInactivity_ActivityConfirmsPrompt(t *testing.T) {
	t.Parallel()
	for name, activity := range map[string]*fsmpb.Command{
		"a use":   touch(1),
		"a patch": patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Caller: system()}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(with(timers("default", 0, 0, 0), func(p *fsmpb.PutPolicy) { p.InactivityMs = ptr(int64(5000)) }))
			l.must(create(trustedLogin(1, "ann")))
			l.clock += 64_000
			l.must(tickle(1))
			l.clock += 999
			if st := l.must(activity).GetSession(); st.LastActivityMs != l.clock || st.DeadlineMs != l.clock+65_000 {
				t.Fatalf("after it: %v", st)
			}
			l.endsAt(1, l.clock+65_000, fsm.CauseInactive)
		})
	}
}

// A newly enabled inactivity timeout applies to active sessions, from their last use of any kind. Disabling it removes
// it.
func TestInactivity_AppliesWhenEnabled(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 300_000, 0, 0)))
	for n := range 3 {
		l.must(create(trustedLogin(n, "ann")))
	}
	l.clock += 100_000
	l.must(tickle(1)) // no inactivity timeout yet
	l.must(touch(2))
	on := merge("default", func(p *fsmpb.PutPolicy) { p.InactivityMs = ptr(int64(30_000)) })
	l.must(on)
	l.wantLive(0, false)
	if ended := l.apply().Ended; len(ended) != 1 || ended[0].ID != idOf(0) || ended[0].Cause != fsm.CauseInactive {
		t.Fatalf("ended %+v", ended)
	}
	l.clock += 80_000
	l.must(tickle(1))
	l.must(touch(2))
	l.endsAt(1, start+100_000+90_000, fsm.CauseInactive)
	l.must(merge("default", func(p *fsmpb.PutPolicy) { p.InactivityMs = ptr(int64(0)) }))
	l.endsAt(2, start+180_000+300_000, fsm.CauseIdle)
}

// Sessions that had expired when the inactivity timeout was lengthened or disabled stay ended, tickled or not.
func TestInactivity_LongerTimeoutRevivesNothing(t *testing.T) {
	t.Parallel()
	for _, longer := range []int64{0, 600_000} {
		t.Run(fmt.Sprint(longer), func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
			l.must(with(timers("default", 100_000, 0, 0), func(p *fsmpb.PutPolicy) { p.InactivityMs = ptr(int64(10_000)) }))
			for n := range 6 {
				l.must(create(trustedLogin(n, "ann")))
			}
			l.clock += 20_000
			l.must(create(trustedLogin(10, "ann")))
			l.must(tickle(1))
			l.must(tickle(2))
			l.clock += 49_999
			l.must(tickle(3))
			l.clock++
			l.must(merge("default", func(p *fsmpb.PutPolicy) { p.InactivityMs = &longer })) // ends one of six
			for range 2 {
				for n := range 6 {
					l.wantLive(n, false)
					l.wantCode(touch(n), codeUnauthenticated)
				}
				l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: 1})
			}
			l.wantLive(10, true)
			if st := l.m.Stats(); st.Sessions != 1 {
				t.Fatalf("the ended sessions were not removed: %+v", st)
			}
		})
	}
}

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

// Sessions that had expired when a timeout was lengthened stay ended, even if not yet removed. The rest live longer.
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
		t.Fatalf("the ended sessions were not removed: %+v", st)
	}
	l.clock += 58_999
	l.apply()
	l.wantLive(10, true)
	l.clock++ // used at 1,000: until 61,000
	l.apply()
	l.wantLive(10, false)
}
