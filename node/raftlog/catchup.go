package raftlog

import (
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const (
	// catchUpGrace is how long a follower may work on its backlog before writes wait for it. Most restarts need less.
	catchUpGrace = 15 * time.Second
	// maxCatchUpStall is how long writes wait for such a follower after its last progress. It makes none while it
	// receives or loads a snapshot, which can take minutes.
	maxCatchUpStall = 2 * time.Second
	// If the lag has not shrunk after writes have waited for catchUpTrial, the follower is slower than their minimum rate.
	// They then do not wait for it during catchUpRetry.
	catchUpTrial, catchUpRetry = 5 * time.Second, 5 * time.Minute
)

// catchUpPacer decides for which index expensive writes wait at this follower. If they waited for their own while it is
// far behind, each restart would slow them down to their minimum rate. If they did not wait, it might never catch up,
// and the cluster would tolerate one failure less. So after catchUpGrace, they wait until it has applied three entries
// for every two that the log gains. It is safe for concurrent use.
type catchUpPacer struct {
	maxAge time.Duration // of a ready node's data

	mu      sync.Mutex
	current *catchUp // nil while the follower is ready
}

// followerProgress is a follower's state at one moment.
type followerProgress struct {
	at      time.Duration // on the monotonic clock
	applied uint64
	work    time.Duration // see workMeter.total
	age     time.Duration // see stalenessTracker.age; the maximum if unknown
}

// leaderProgress is the leader's state when it holds writes back.
type leaderProgress struct {
	index      uint64        // of the entry after which they wait
	gainedWork time.Duration // see workMeter.takeUnreported
}

// indexToAwait returns what the follower must apply before the leader's writes may go on.
func (p *catchUpPacer) indexToAwait(leader leaderProgress, now followerProgress) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case now.age <= min(p.maxAge, contract.CaughtUpAge):
		p.current = nil
	case now.age > p.maxAge && p.current == nil:
		p.current = &catchUp{previous: now, leaderIndex: leader.index, goal: now.applied, grace: catchUpGrace}
	}
	if p.current == nil {
		return leader.index
	}
	p.current.advance(leader, now)
	return min(leader.index, p.current.goal)
}

// catchUp is the state of one period in which a follower is not ready.
type catchUp struct {
	previous     followerProgress
	leaderIndex  uint64        // the highest so far
	leaderWork   time.Duration // gained in this period
	goal         uint64        // what the follower should have applied
	grace        time.Duration // left until writes wait; stalls do not use it up
	stalledAfter time.Duration // on the monotonic clock

	trialEnd time.Duration // on the monotonic clock; 0 while writes do not wait
	trialLag lag           // at the start of the trial
}

// lag is how far a follower is behind. Either measure can grow while it catches up, if the entries that it applies are
// much larger or much smaller than the new ones.
type lag struct {
	entries uint64
	work    time.Duration // plus a constant
}

func (l lag) hasShrunkSince(before lag) bool {
	return l.entries < before.entries || l.work < before.work
}

func (c *catchUp) advance(leader leaderProgress, now followerProgress) {
	isStalled := now.at >= c.stalledAfter
	if !isStalled {
		c.grace -= now.at - c.previous.at
	}
	if now.applied != c.previous.applied {
		c.stalledAfter = now.at + maxCatchUpStall
	}
	c.previous = now

	c.leaderWork += leader.gainedWork
	gained := leader.index - min(leader.index, c.leaderIndex)
	c.leaderIndex += gained
	c.goal += gained + (gained+1)/2
	if isStalled || c.grace > 0 {
		c.goal = min(c.goal, now.applied)
	}
	c.giveUpUnlessLagShrinks(now)
}

func (c *catchUp) giveUpUnlessLagShrinks(now followerProgress) {
	current := lag{entries: c.leaderIndex - min(c.leaderIndex, now.applied), work: c.leaderWork - now.work}
	switch {
	case c.goal <= now.applied:
		c.trialEnd = 0
	case now.at < c.trialEnd:
	case c.trialEnd == 0 || current.hasShrunkSince(c.trialLag):
		c.trialEnd, c.trialLag = now.at+catchUpTrial, current
	default:
		c.goal, c.grace, c.trialEnd = now.applied, catchUpRetry, 0
	}
}
