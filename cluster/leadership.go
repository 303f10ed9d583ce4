package cluster

import "sync"

// leadershipState holds the latest leadership from the log and wakes waiters on changes. Cluster.Leadership checks
// whether it is still valid.
type leadershipState struct {
	mu      sync.Mutex
	current Leadership
	changed chan struct{}
}

func newLeadershipState() *leadershipState {
	return &leadershipState{changed: make(chan struct{})}
}

// get returns the leadership and a channel that closes at the next change.
func (s *leadershipState) get() (Leadership, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current, s.changed
}

// set records a leadership and wakes the waiters.
func (s *leadershipState) set(l Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = l
	close(s.changed)
	s.changed = make(chan struct{})
}

// notify wakes the waiters after this node's Raft role has changed.
func (s *leadershipState) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
}
