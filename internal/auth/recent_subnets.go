package auth

import (
	"net/netip"
	"time"
)

const (
	// recentWindow is the minimum time for which a subnet is remembered, unless there are too many.
	recentWindow = 5 * time.Minute
	// maxRecentSubnets limits the subnets per recentWindow. 16,384 take about a megabyte.
	maxRecentSubnets = 1 << 14
)

// recentLoginSubnets is the set of subnets with a recent password check, in two generations. When the newer one is full
// or old, the older one is dropped. The zero value is empty.
type recentLoginSubnets struct {
	newer, older map[netip.Addr]struct{}
	rotatedAt    time.Time // when newer was created
}

func (s *recentLoginSubnets) add(subnet netip.Addr) {
	s.dropOlderGeneration()
	s.newer[subnet] = struct{}{}
}

func (s *recentLoginSubnets) has(subnet netip.Addr) bool {
	s.dropOlderGeneration()
	_, newer := s.newer[subnet]
	_, older := s.older[subnet]
	return newer || older
}

func (s *recentLoginSubnets) dropOlderGeneration() {
	age := time.Since(s.rotatedAt)
	if age < recentWindow && len(s.newer) < maxRecentSubnets {
		return
	}
	s.older = s.newer
	if age >= 2*recentWindow {
		s.older = nil
	}
	s.newer, s.rotatedAt = map[netip.Addr]struct{}{}, time.Now()
}
