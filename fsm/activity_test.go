package fsm_test

import (
	"maps"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// eventActivity is the activity derived from events, keyed by the start of each step.
type eventActivity map[time.Time]session.ActivityStep

func (d eventActivity) follow(applied *fsm.ApplyResult) {
	begin := time.UnixMilli(applied.ClockMS).UTC().Truncate(session.ActivityStepLength)
	step := d[begin]
	for _, e := range applied.Events {
		switch e.Kind {
		case fsm.EventImportBegun, fsm.EventImportDropped:
			clear(d)
			step = session.ActivityStep{}
		case fsm.EventLogin:
			step.Logins++
		case fsm.EventSessionEnded:
			if step.Ends == nil {
				step.Ends = map[string]int{}
			}
			step.Ends[e.Cause.String()]++
		}
	}
	d[begin] = step
}

func (d eventActivity) compare(t *testing.T, m *fsm.Machine) {
	t.Helper()
	for _, got := range m.Activity(0) {
		if want := d[got.Begin]; got.Logins != want.Logins || !maps.Equal(got.Ends, want.Ends) {
			t.Fatalf("activity from %v on: %+v, want %+v", got.Begin, got, want)
		}
	}
}

// Whatever the gaps between entries, each step records the session count at its end.
func TestActivity_CoversOneDay(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.clock = time.Date(2026, 3, 1, 9, 5, 0, 0, time.UTC).UnixMilli()
	permanent := trustedLogin(1, "ann")
	permanent.Permanent = true
	allowed := timers("default", 1_800_000, 0, 0)
	allowed.PermanentAllowed = ptr(true)
	l.must(putPolicy(allowed))
	l.must(create(permanent))
	l.must(create(trustedLogin(2, "bob")))
	sessions := func(at int64) (out []int) {
		for _, step := range l.m.Activity(at) {
			out = append(out, step.Sessions)
		}
		return out
	}
	if got := sessions(l.clock); len(got) != 1 || got[0] != 2 {
		t.Fatalf("at once: %v", got)
	}
	if got := sessions(l.clock + 25*60_000); len(got) != 4 || got[3] != 2 {
		t.Fatalf("25 minutes later, without an entry: %v, want 4 steps", got)
	}
	l.clock += time.Hour.Milliseconds()
	l.apply() // bob's session ends
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	steps := l.m.Activity(l.clock)
	if len(steps) != 7 || steps[0].Logins != 2 || steps[5].Sessions != 2 || steps[6].Sessions != 1 ||
		steps[6].Ends["idle"] != 1 {
		t.Fatalf("an hour later: %+v", steps)
	}
	l.clock += 30 * 24 * time.Hour.Milliseconds()
	l.apply()
	if steps = l.m.Activity(l.clock); len(steps) != session.ActivitySteps || steps[0].Logins != 0 ||
		steps[0].Sessions != 1 || time.UnixMilli(l.clock).Sub(steps[143].Begin) > session.ActivityStepLength {
		t.Fatalf("a month later: %d steps, the first is %+v", len(steps), steps[0])
	}
}

// A password counts as wrong until its attempt is refunded.
func TestActivity_CountsWrongPasswords(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	limit := &fsmpb.AttemptLimit{Attempts: 10, WindowMs: 300_000}
	try := func() *fsmpb.Attempt {
		return l.must(takeAttempt(&fsmpb.TakeAttempt{PerUser: limit, UserHash: 7})).GetAttempt()
	}
	rejected := func() (n int) {
		for _, step := range l.m.Activity(l.clock) {
			n += step.Rejected
		}
		return n
	}
	try()
	right := try()
	if got := rejected(); got != 2 {
		t.Fatalf("two attempts under way: %d", got)
	}
	l.clock += session.ActivityStepLength.Milliseconds() // a correct one from the previous step
	l.must(giveBack(right))
	if got := rejected(); got != 1 {
		t.Fatalf("%d rejected, want 1", got)
	}
}
