package batching

import (
	"sync"
	"time"
)

// contextCheckDelay is how long a caller waits for its command before it also selects on its context (up to twice as
// long). Waiting on a context with a timeout creates a timer, and nearly every command completes much sooner.
const contextCheckDelay = 50 * time.Millisecond

// sharedCoarseTimer hands out channels that are closed after contextCheckDelay. Callers that arrive at about the same
// time share one.
type sharedCoarseTimer struct {
	mu                sync.Mutex
	current, previous chan struct{} // channels handed out in this timer period and the previous one; nil if unused
	timer             *time.Timer   // runs while either channel is set
}

// after returns a channel that is closed after one to two times contextCheckDelay.
func (s *sharedCoarseTimer) after() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		s.current = make(chan struct{})
		if s.previous == nil {
			s.scheduleTick()
		}
	}
	return s.current
}

func (s *sharedCoarseTimer) scheduleTick() {
	if s.timer == nil {
		s.timer = time.AfterFunc(contextCheckDelay, s.onTick)
	} else {
		s.timer.Reset(contextCheckDelay)
	}
}

func (s *sharedCoarseTimer) onTick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.previous != nil {
		close(s.previous)
	}
	if s.previous, s.current = s.current, nil; s.previous != nil {
		s.scheduleTick()
	}
}
