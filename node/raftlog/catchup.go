package raftlog

import (
	"sync"
	"time"
)

// maxCatchUpStall is how long flow control waits for a follower that is catching up after its last progress. A node
// makes none while it receives or loads a snapshot, which can take minutes.
const maxCatchUpStall = 2 * time.Second

// catchUpPacer decides how long expensive writes wait for a follower that is too far behind to be ready. If they waited
// until it has caught up, each restart would slow them down to their minimum rate. If they did not wait, it might never
// catch up, and the cluster would tolerate one failure less. So they wait until it has applied three entries for every
// two that the log has gained. It is safe for concurrent use, and the zero value is ready.
type catchUpPacer struct {
	mu           sync.Mutex
	leaderIndex  uint64        // the highest argument of indexToAwait
	applied      uint64        // at its previous call
	goal         uint64        // its previous result, before the cap
	stalledAfter time.Duration // on the monotonic clock
}

// indexToAwait returns what this follower must apply before the writes after the leader's entry at index may go on.
func (p *catchUpPacer) indexToAwait(index, applied uint64, now time.Duration) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now < p.stalledAfter {
		gained := index - min(index, p.leaderIndex)
		p.goal = max(p.goal, p.applied) + gained + (gained+1)/2
	} else {
		p.goal = applied
	}
	if applied != p.applied {
		p.stalledAfter = now + maxCatchUpStall
	}
	p.leaderIndex = max(p.leaderIndex, index)
	p.applied = applied
	return min(index, p.goal)
}
