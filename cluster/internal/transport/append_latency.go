package transport

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// The inverse weights of a sample in the two moving averages. The short one follows a sudden slowdown. The long one
	// covers recurring stalls, which the fast requests between them erase from the short one.
	shortAverageSamples, longAverageSamples = 4, 64
	// maxFollowerSilence is how long a follower's latency counts after its last response, which may be to a heartbeat.
	maxFollowerSilence = 2 * time.Second
)

// AppendLatency returns the average time that the slowest responsive follower needs for a request with entries: a round
// trip and a flush of its log. It returns 0 if no follower has responded to this node in the last two seconds.
func (t *Transport) AppendLatency() time.Duration { return t.latencies.slowest() }

// appendLatencies measures AppendEntries requests by follower. It is safe for concurrent use.
type appendLatencies struct {
	mu        sync.Mutex
	followers map[raft.ServerID]appendLatency
}

type appendLatency struct {
	shortAverage, longAverage time.Duration // 0 = no request had entries yet
	lastResponse              time.Time
}

// observe records the response to a request that was sent at the given time.
func (l *appendLatencies) observe(id raft.ServerID, sent time.Time, hasEntries bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	follower := l.followers[id]
	follower.lastResponse = time.Now()
	took := follower.lastResponse.Sub(sent)
	switch {
	case !hasEntries:
	case follower.shortAverage == 0:
		follower.shortAverage, follower.longAverage = took, took
	default:
		follower.shortAverage += (took - follower.shortAverage) / shortAverageSamples
		follower.longAverage += (took - follower.longAverage) / longAverageSamples
	}
	l.followers[id] = follower
}

func (l *appendLatencies) slowest() (latency time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(l.followers, func(_ raft.ServerID, follower appendLatency) bool {
		return now.Sub(follower.lastResponse) > maxFollowerSilence
	})
	for _, follower := range l.followers {
		latency = max(latency, follower.shortAverage, follower.longAverage)
	}
	return latency
}
