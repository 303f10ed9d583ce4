package batching

import "sync"

// EntryShares counts the bytes that each flow has appended through this node since the log was last compacted. A log
// that is short of space uses it, so that one flow cannot take what is left. The zero value is ready, and it is safe
// for concurrent use.
type EntryShares struct {
	mu       sync.Mutex
	appended map[Flow]int64
	total    int64 // of appended
	exceeded bool
}

// Take counts a command, unless its flow has already appended limit bytes. The cluster's flow has no limit.
//
// A service can log in any number of users, so the users of one policy's services have one share together, and each of
// them half of it. Their bytes count twice towards TotalBytes, which errs towards an earlier snapshot.
func (s *EntryShares) Take(f Flow, bytes, limit int64) bool {
	if f.IsCluster() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	flows := chargedFlows(f)
	for _, charged := range flows {
		if s.appended[charged] >= limit {
			s.exceeded = true
			return false
		}
		limit /= 2
	}
	if s.appended == nil {
		s.appended = map[Flow]int64{}
	}
	for _, charged := range flows {
		s.appended[charged] += bytes
		s.total += bytes
	}
	return true
}

// chargedFlows returns f, preceded by the flow of all users of its Subgroup if it has one.
func chargedFlows(f Flow) []Flow {
	if f.Subgroup == "" {
		return []Flow{f}
	}
	return []Flow{f.Share(), f}
}

// Refund undoes Take for a command that was not appended.
func (s *EntryShares) Refund(f Flow, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, charged := range chargedFlows(f) {
		if appended, counted := s.appended[charged]; counted { // not after Reset
			refund := min(appended, bytes)
			s.appended[charged] -= refund
			s.total -= refund
		}
	}
}

// TotalBytes returns the sum that Take has counted since the last Reset.
func (s *EntryShares) TotalBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}

// IsExceeded reports whether Take has failed since the last Reset.
func (s *EntryShares) IsExceeded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.exceeded
}

// Reset returns their whole shares to all flows.
func (s *EntryShares) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.appended, s.total, s.exceeded = nil, 0, false
}
