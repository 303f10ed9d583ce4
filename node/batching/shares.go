package batching

import "sync"

// EntryShares counts the bytes that each flow has appended through this node since the log was last compacted. A log
// that is short of space uses it, so that one flow cannot take what is left. The zero value is ready, and it is safe
// for concurrent use.
type EntryShares struct {
	mu       sync.Mutex
	used     map[Flow]shareUsage
	total    int64 // of the bytes in used
	exceeded bool
}

// shareUsage is what a flow, or all flows of a subgroup, have appended.
type shareUsage struct {
	bytes int64
	// fraction counts each command relative to the share at its time. It does not grow when the share shrinks.
	fraction float64
}

// Take counts a command, unless its flow has already appended limit bytes. The cluster's flow has no limit.
//
// A service can log in any number of users, so the users of one policy's services have one share together. Each of them
// gets half of what the others have left, as in fairqueue.MayTakeSlot. A smaller limit shrinks that rest in proportion,
// or one user could first take its half and then shrink the share to less. Their bytes count twice towards TotalBytes,
// which errs towards an earlier snapshot.
func (s *EntryShares) Take(f Flow, bytes, limit int64) bool {
	if f.IsCluster() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasRoomLocked(f, limit) {
		s.exceeded = true
		return false
	}
	s.chargeLocked(f, shareUsage{bytes: bytes, fraction: float64(bytes) / float64(limit)})
	return true
}

func (s *EntryShares) hasRoomLocked(f Flow, limit int64) bool {
	own, all := s.used[f], s.used[f.Share()]
	switch {
	case limit <= 0:
		return false
	case f.Subgroup == "":
		return own.bytes < limit
	}
	return own.bytes < limit-all.bytes || own.fraction < 1-all.fraction
}

// chargeLocked adds to the usage of f, and to that of all users of its Subgroup if it has one.
func (s *EntryShares) chargeLocked(f Flow, added shareUsage) {
	if s.used == nil {
		s.used = map[Flow]shareUsage{}
	}
	flows := []Flow{f}
	if f.Subgroup != "" {
		flows = append(flows, f.Share())
	}
	for _, charged := range flows {
		before := s.used[charged]
		s.used[charged] = shareUsage{bytes: before.bytes + added.bytes, fraction: before.fraction + added.fraction}
		s.total += added.bytes
	}
}

// Refund undoes Take for a command that was not appended.
func (s *EntryShares) Refund(f Flow, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.used[f]
	refund := min(own.bytes, bytes) // less after Reset
	if refund == 0 {
		return
	}
	s.chargeLocked(f, shareUsage{bytes: -refund, fraction: -own.fraction * float64(refund) / float64(own.bytes)})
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
	s.used, s.total, s.exceeded = nil, 0, false
}
