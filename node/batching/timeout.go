package batching

import (
	"sync"
	"time"
)

// patience is how long a caller waits for its command before it looks at its context, too: up to twice as long. A
// context with a timeout makes a timer when somebody waits for it, and nearly every command is done much earlier.
const patience = 50 * time.Millisecond

// sandglass gives out channels that close after patience. Callers who come at about the same time share one.
type sandglass struct {
	mu         sync.Mutex
	young, old chan struct{} // given out since the last turn, and before it; nil = to nobody
	timer      *time.Timer   // runs while there is one of them
}

// begin returns a channel that closes after patience, or up to twice that.
func (s *sandglass) begin() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.young == nil {
		s.young = make(chan struct{})
		if s.old == nil {
			s.turnLater()
		}
	}
	return s.young
}

func (s *sandglass) turnLater() {
	if s.timer == nil {
		s.timer = time.AfterFunc(patience, s.turn)
	} else {
		s.timer.Reset(patience)
	}
}

func (s *sandglass) turn() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.old != nil {
		close(s.old)
	}
	if s.old, s.young = s.young, nil; s.old != nil {
		s.turnLater()
	}
}
