package events

import (
	"sync"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// streamSlots counts the open streams of each user. The last eighth of the slots is for users who hold fewer than are
// free, so that one service cannot take them all. It is safe for concurrent use.
type streamSlots struct {
	max int

	mu     sync.Mutex
	open   int
	byUser map[string]int
}

func newStreamSlots(maxStreams int) *streamSlots {
	return &streamSlots{max: maxStreams, byUser: map[string]int{}}
}

// take reports whether the user gets a slot.
func (s *streamSlots) take(user string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := s.max - s.open
	if free <= s.max/8 && !fairqueue.MayTakeSlot(s.byUser[user], free) {
		return false
	}
	s.open++
	s.byUser[user]++
	return true
}

func (s *streamSlots) release(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	s.byUser[user]--
	if s.byUser[user] == 0 {
		delete(s.byUser, user)
	}
}

func (s *streamSlots) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open
}
