package batching

import (
	"sync"
	"time"
)

// contextCheckDelay is how long a caller waits for its command before it also selects on its context (up to twice as
// long). Waiting on a context with a timeout creates a timer, and nearly every command completes much sooner.
const contextCheckDelay = 50 * time.Millisecond

// coarseTimer hands out channels that are closed after contextCheckDelay. Callers that arrive at about the same time
// share one.
type coarseTimer struct {
	mu                sync.Mutex
	current, previous chan struct{} // handed out since and before the last rotation; nil if unused
	timer             *time.Timer   // runs while either channel is set
}

// after returns a channel that is closed after one to two times contextCheckDelay.
func (s *coarseTimer) after() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		s.current = make(chan struct{})
		if s.previous == nil {
			s.scheduleRotate()
		}
	}
	return s.current
}

func (s *coarseTimer) scheduleRotate() {
	if s.timer == nil {
		s.timer = time.AfterFunc(contextCheckDelay, s.rotate)
	} else {
		s.timer.Reset(contextCheckDelay)
	}
}

func (s *coarseTimer) rotate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.previous != nil {
		close(s.previous)
	}
	if s.previous, s.current = s.current, nil; s.previous != nil {
		s.scheduleRotate()
	}
}
