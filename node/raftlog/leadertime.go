package raftlog

import (
	"sync"
	"time"
)

// maxSlewPPM limits how fast leader time is slewed toward the voters' wall clocks. 500 ppm, as in adjtime(3), is too
// little to affect any deadline noticeably.
const maxSlewPPM = 500

// maxStepBack limits how far one message from the leader can move this node's estimate of leader time backward, in µs.
// It far exceeds the drift between two heartbeats, but keeps a delayed message harmless.
const maxStepBack = 1_000

// leaderTimeClock carries leader time across leader changes.
//
// An election does not read the wall clock again. Each node estimates leader time as the latest value it received plus
// the monotonic time since, and a new leader continues from the highest estimate of a majority. A leader with a wrong
// wall clock therefore moves no deadline.
//
// Only heartbeats and read index responses update the estimate. Log entries do not: a restarted node replays old ones,
// which would set time back by the length of its downtime.
type leaderTimeClock struct {
	clock Clock

	mu      sync.Mutex
	synced  bool
	epoch   uint64        // Raft term of the last observed leader, which may be this node
	base    int64         // µs since the Unix epoch at monotonic time baseAt
	baseAt  time.Duration // local monotonic clock
	leading bool
	slewPPM int64
	slewFor time.Duration // duration of the slew, from baseAt
}

func newLeaderTimeClock(clock Clock) *leaderTimeClock { return &leaderTimeClock{clock: clock} }

// observeLeaderTime adopts the time us reported by the leader of the Raft term epoch, unless a newer leader is known or
// this node is that leader.
func (t *leaderTimeClock) observeLeaderTime(epoch uint64, us int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch < t.epoch || (t.leading && epoch == t.epoch) {
		return
	}
	if epoch == t.epoch && t.synced {
		us = max(us, t.nowLocked()-maxStepBack)
	}
	t.synced = true
	t.leading = false
	t.slewPPM = 0
	t.epoch = epoch
	t.base = us
	t.baseAt = t.clock.Monotonic()
}

// estimate returns the last observed leader time plus the monotonic time elapsed since that observation, and that
// leader's Raft term. It returns false if this node has observed no leader time since it started.
func (t *leaderTimeClock) estimate() (us int64, epoch uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nowLocked(), t.epoch, t.synced
}

// beginEpoch starts this node's clock as leader of the Raft term epoch, at us microseconds since 1970.
func (t *leaderTimeClock) beginEpoch(epoch uint64, us int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch < t.epoch {
		return
	}
	if t.synced {
		us = max(us, t.nowLocked())
	}
	t.synced = true
	t.leading = true
	t.slewPPM = 0
	t.epoch = epoch
	t.base = us
	t.baseAt = t.clock.Monotonic()
}

// now returns leader time in milliseconds, and whether this node keeps that clock as the leader of the Raft term epoch.
func (t *leaderTimeClock) now(epoch uint64) (ms int64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nowLocked() / 1000, t.leading && t.epoch == epoch
}

// slew adjusts leader time toward the voters' median wall clock, which is offset µs ahead, during the next interval.
// The adjustment then stops, because continuing would overshoot by about a second per hour.
func (t *leaderTimeClock) slew(epoch uint64, offset int64, interval time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.leading || t.epoch != epoch {
		return
	}
	t.base, t.baseAt = t.nowLocked(), t.clock.Monotonic()
	limit := interval.Microseconds() * maxSlewPPM / 1_000_000
	t.slewPPM = min(max(offset, -limit), limit) * 1_000_000 / interval.Microseconds()
	t.slewFor = interval
}

func (t *leaderTimeClock) nowLocked() int64 {
	elapsed := t.clock.Monotonic() - t.baseAt
	return t.base + elapsed.Microseconds() + min(elapsed, t.slewFor).Microseconds()*t.slewPPM/1_000_000
}
