package raftlog_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/raftlog"
)

// catchUpModel is a follower that starts 10,000 entries behind. Each step takes a second.
type catchUpModel struct {
	raftlog.CatchUpState
	pacer            *raftlog.CatchUpPacer
	oldWork, newWork time.Duration // of each entry that the follower applies, and that the log gains
}

func newCatchUpModel() *catchUpModel {
	return &catchUpModel{
		CatchUpState: raftlog.CatchUpState{Age: time.Minute, Index: 10_000},
		pacer:        raftlog.NewCatchUpPacer(5 * time.Second), oldWork: time.Millisecond, newWork: time.Millisecond,
	}
}

// run returns the number of entries for which the writes must wait after the last step.
func (m *catchUpModel) run(steps int, gained, applied uint64) (awaited uint64) {
	for range steps {
		m.Now += time.Second
		m.Index += gained
		m.GainedWork = time.Duration(gained) * m.newWork
		m.Applied += applied
		m.AppliedWork += time.Duration(applied) * m.oldWork
		awaited = max(m.Applied, m.pacer.IndexToAwait(m.CatchUpState)) - m.Applied
	}
	return awaited
}

func wantAwaited(t *testing.T, when string, got, want uint64) {
	t.Helper()
	if got != want {
		t.Errorf("%s: the writes wait for %d entries, want %d", when, got, want)
	}
}

func TestCatchUpPacer_ShrinksLagAfterGrace(t *testing.T) {
	t.Parallel()
	m := newCatchUpModel()
	wantAwaited(t, "while a snapshot loads", m.run(60, 10, 0), 0)
	wantAwaited(t, "during the grace period", m.run(15, 10, 10), 0)
	wantAwaited(t, "after it", m.run(1, 10, 10), 5)
	wantAwaited(t, "after holds that timed out", m.run(2, 10, 10), 15)
	wantAwaited(t, "after one long entry", m.run(1, 1, 15), 2)
	wantAwaited(t, "in a stall", m.run(2, 10, 0), 0)
	wantAwaited(t, "in the second step after the stall", m.run(2, 10, 10), 5)
}

func TestCatchUpPacer_EarlierSpeedCoversSlowerPeriod(t *testing.T) {
	t.Parallel()
	m := newCatchUpModel()
	wantAwaited(t, "while the follower is fast", m.run(21, 10, 20), 0)
	wantAwaited(t, "while its lead lasts", m.run(10, 10, 5), 0)
	wantAwaited(t, "afterwards", m.run(1, 10, 5), 10)
}

func TestCatchUpPacer_GivesUpUnlessLagShrinks(t *testing.T) {
	t.Parallel()
	m := newCatchUpModel()
	m.run(16, 10, 15)
	wantAwaited(t, "while the lag shrinks slowly", m.run(20, 10, 11), 80)
	m.run(1, 10, 9)
	wantAwaited(t, "while it grows briefly", m.run(4, 10, 9), 110)
	wantAwaited(t, "once it has grown for a whole trial", m.run(1, 10, 9), 0)
	wantAwaited(t, "in the next minutes", m.run(299, 10, 9), 0)
	wantAwaited(t, "in the next trial", m.run(1, 10, 9), 6)
}

func TestCatchUpPacer_OneShrinkingMeasureOfLagSuffices(t *testing.T) {
	t.Parallel()
	m := newCatchUpModel()
	m.newWork = time.Microsecond
	m.run(16, 100, 10)
	wantAwaited(t, "while the log gains many tiny entries", m.run(20, 100, 10), 2800)

	m = newCatchUpModel()
	m.oldWork = time.Microsecond
	m.run(16, 10, 11)
	wantAwaited(t, "while the follower applies tiny entries", m.run(20, 10, 11), 80)
}

func TestCatchUpPacer_LastsUntilFollowerIsReady(t *testing.T) {
	t.Parallel()
	m := newCatchUpModel()
	for _, step := range []struct {
		age  time.Duration
		want uint64
	}{{5 * time.Second, 10_000}, {6 * time.Second, 0}, {2 * time.Second, 0}, {time.Second, 10_000}, {time.Minute, 0}} {
		m.Age = step.age
		wantAwaited(t, "at an age of "+step.age.String(), m.run(1, 10, 10), step.want)
	}
}
