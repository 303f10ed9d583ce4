package raftlog

import (
	"time"

	"golang.org/x/time/rate"
)

const (
	// followerRateMargin is how many times faster than the log grows the slowest follower can receive it.
	followerRateMargin = 2
	// maxEntryInterval bounds how far a slow follower spaces the entries.
	maxEntryInterval = 10 * time.Millisecond
	// entryBurst entries pass without a pause.
	entryBurst = 16
)

// entryPacer keeps the log from gaining entries faster than the slowest follower can receive them. It does not limit
// the commands or removals, because a pause makes the next entry larger. It is safe for concurrent use. See
// docs/adr/0202-entry-rate.md.
type entryPacer struct {
	limiter      *rate.Limiter
	timePerEntry func() time.Duration // see cluster.Cluster.FollowerTimePerEntry
}

func newEntryPacer(timePerEntry func() time.Duration) entryPacer {
	return entryPacer{limiter: rate.NewLimiter(rate.Inf, entryBurst), timePerEntry: timePerEntry}
}

// pauseAfterEntry counts an entry, and returns how long the caller's next one must wait.
func (p entryPacer) pauseAfterEntry() time.Duration {
	interval := min(followerRateMargin*p.timePerEntry(), maxEntryInterval)
	p.limiter.SetLimit(rate.Every(interval))
	return p.limiter.Reserve().Delay()
}
