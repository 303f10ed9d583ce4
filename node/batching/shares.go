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
func (s *EntryShares) Take(f Flow, bytes, limit int64) bool {
	if f.IsCluster() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.appended[f] >= limit {
		s.exceeded = true
		return false
	}
	if s.appended == nil {
		s.appended = map[Flow]int64{}
	}
	s.appended[f] += bytes
	s.total += bytes
	return true
}

// Refund undoes Take for a command that was not appended.
func (s *EntryShares) Refund(f Flow, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if appended, counted := s.appended[f]; counted { // not after Reset
		refund := min(appended, bytes)
		s.appended[f] -= refund
		s.total -= refund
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
