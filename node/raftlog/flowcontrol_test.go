package raftlog_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/raftlog"
)

// simulatedLeader applies each entry in exactly its declared work. Its follower is slower by a factor.
type simulatedLeader struct {
	inbox *raftlog.Inbox
	flow  *raftlog.FlowController

	batch      []byte // of each write
	slowdown   time.Duration
	index      uint64
	followerAt time.Time     // when the follower will have applied all entries
	maxLag     time.Duration // of the follower
}

func newSimulatedLeader(slowdown time.Duration) *simulatedLeader {
	l := &simulatedLeader{inbox: raftlog.NewInbox(limits()), slowdown: slowdown, followerAt: time.Now()}
	l.inbox.Open(1)
	l.flow = raftlog.NewFlowController(l.inbox, 5*time.Second, func(ctx context.Context, _ uint64) {
		select {
		case <-time.After(time.Until(l.followerAt)):
		case <-ctx.Done():
		}
	})
	return l
}

// write commits a batch of a group, and returns how long the group was held back before.
func (l *simulatedLeader) write(ctx context.Context, group string, work time.Duration) (held time.Duration) {
	l.index++
	r := request(1, 1, l.index, l.index)
	r.Group, r.WorkNs, r.Batch = group, int64(work), l.batch
	l.inbox.Submit("a", r)
	submitted := time.Now()
	entry := l.inbox.Take()
	for len(entry) == 0 {
		<-l.inbox.Ready()
		entry = l.inbox.Take()
	}
	held = time.Since(submitted)
	l.flow.ChargeEntry(ctx, entry)

	lag := max(0, time.Until(l.followerAt)) + work*l.slowdown
	l.followerAt = time.Now().Add(lag)
	l.maxLag = max(l.maxLag, lag)
	time.Sleep(work)
	l.inbox.Applied(1, "a", 1, l.index, l.index, nil)
	synctest.Wait()
	return held
}

// One group writes without a pause for a minute. Time is simulated.
func TestFlowControl_FollowsSlowestFollowerWithinLimit(t *testing.T) {
	t.Parallel()
	const stuck = 1_000_000
	for name, c := range map[string]struct {
		slowdown time.Duration
		minShare float64 // of the minute, for the group's work
		maxLag   time.Duration
	}{
		"equally fast":     {slowdown: 1, minShare: 1, maxLag: 10 * time.Millisecond},
		"ten times slower": {slowdown: 10, minShare: 0.1, maxLag: 500 * time.Millisecond},
		"stuck":            {slowdown: stuck, minShare: 0.05, maxLag: stuck * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newSimulatedLeader(c.slowdown)
				defer l.flow.Wait()
				var work time.Duration
				for started := time.Now(); time.Since(started) < time.Minute; work += 10 * time.Millisecond {
					l.write(t.Context(), "heavy", 10*time.Millisecond)
				}
				if share := work.Minutes(); share < c.minShare || l.maxLag > c.maxLag {
					t.Errorf("got a share of %.3f and a lag of %v, want at least %.3f and at most %v",
						share, l.maxLag, c.minShare, c.maxLag)
				}
			})
		})
	}
}

func TestFlowControl_StuckFollowerHoldsOnlyHeavyGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newSimulatedLeader(1_000_000)
		defer l.flow.Wait()
		for range 200 {
			if held := l.write(t.Context(), "light", time.Millisecond); held > 0 {
				t.Fatalf("a group that needs 4 %% of a processor was held for %v", held)
			}
			time.Sleep(24 * time.Millisecond)
		}
		l.write(t.Context(), "heavy", 150*time.Millisecond)
		if held := l.write(t.Context(), "light", time.Millisecond); held > 0 {
			t.Errorf("beside a heavy group, a light one was held for %v", held)
		}
		if held := l.write(t.Context(), "heavy", time.Millisecond); held == 0 || held > time.Second {
			t.Errorf("the heavy group was held for %v, want up to a fifth of the request timeout", held)
		}
	})
}

func TestFlowControl_BacklogsShareMinimumRateOfTheirGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newSimulatedLeader(1_000_000)
		ctx, cancel := context.WithCancel(t.Context())
		defer l.flow.Wait()
		defer cancel()
		for range 5 {
			l.write(ctx, "requests", 5*time.Millisecond)
			l.write(ctx, "backlogs of requests", 5*time.Millisecond)
		}
		if held := l.write(ctx, "backlogs of requests", time.Millisecond); held < 900*time.Millisecond {
			t.Errorf("after 50 ms of work in both groups, a write waited %v, want nearly a second", held)
		}
	})
}

// Large values are cheap to apply, but a follower must also receive them.
func TestFlowControl_HoldsGroupForItsBytes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newSimulatedLeader(1_000_000)
		defer l.flow.Wait()
		l.batch = make([]byte, 200_000)
		written := 0
		for started := time.Now(); time.Since(started) < time.Minute; written += len(l.batch) {
			l.write(t.Context(), "large", 200*time.Microsecond)
		}
		if rate := float64(written) / 60e6; rate < 2.4 || rate > 2.7 {
			t.Errorf("beside a stuck follower, the group wrote %.1f MB/s, want 2.5", rate)
		}
	})
}

func TestFlowControl_FollowerLagsByOneLongCommand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const work, slowdown = 16 * time.Millisecond, 5
		l := newSimulatedLeader(slowdown)
		defer l.flow.Wait()
		for range 20 {
			l.write(t.Context(), "heavy", work)
		}
		if l.maxLag != slowdown*work {
			t.Errorf("got a lag of %v, want %v", l.maxLag, slowdown*work)
		}
	})
}
