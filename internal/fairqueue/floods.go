package fairqueue

import (
	"maps"
	"sync"
	"time"
)

// The current backlog does not tell a busy client from a flood, whose requests are spread over several queues. Its peak
// does: at times, a flood's requests gather in one queue, whereas a client's backlog is limited by its connection pool.
const (
	// floodPeak is the backlog that marks a flow as a flood, in all queues that use the same name for it. Unlike
	// floodBacklog, it causes no reduction by itself.
	floodPeak = 128
	// floodMemory is how long the mark lasts.
	floodMemory = 10 * time.Second
)

// floodSet holds the flows that have recently had floodPeak waiting requests, by name. Its methods are safe for
// concurrent use. The zero value is empty.
type floodSet struct {
	mu       sync.Mutex
	markedAt map[string]time.Time
}

// observe takes the number of a flow's waiting requests in one queue.
func (s *floodSet) observe(flow string, waiting int) {
	if waiting < floodPeak {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isKnown := s.markedAt[flow]; !isKnown {
		maps.DeleteFunc(s.markedAt, func(_ string, at time.Time) bool { return !isRecentMark(at) })
	}
	if s.markedAt == nil {
		s.markedAt = map[string]time.Time{}
	}
	s.markedAt[flow] = time.Now()
}

func (s *floodSet) contains(flow string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, isKnown := s.markedAt[flow]
	return isKnown && isRecentMark(at)
}

// isRecentMark takes the absolute age, as contention.hasRecentStall does.
func isRecentMark(at time.Time) bool { return time.Since(at).Abs() < floodMemory }
