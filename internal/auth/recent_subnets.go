package auth

import (
	"math/bits"
	"net/netip"
	"time"
)

const (
	// recentWindow is the minimum time for which a subnet is remembered, unless there are too many.
	recentWindow = 5 * time.Minute
	// maxRecentSubnets limits the subnets per recentWindow. 16,384 take about a megabyte.
	maxRecentSubnets = 1 << 14
	// floodAttempts is the number of recent attempts from which subnets are no longer told apart.
	floodAttempts = 8
)

// recentLoginSubnets counts the recent attempts of subnets, in two generations. When the newer one is full
// or old, the older one is dropped. The zero value is empty.
type recentLoginSubnets struct {
	newer, older map[netip.Addr]uint8
	rotatedAt    time.Time // when newer was created
}

func (s *recentLoginSubnets) add(subnet netip.Addr) {
	s.dropOlderGeneration()
	s.newer[subnet] = min(s.newer[subnet]+1, floodAttempts)
}

// tier groups subnets by their attempts: none, one, two or three, four to seven, and more.
func (s *recentLoginSubnets) tier(subnet netip.Addr) int {
	s.dropOlderGeneration()
	return bits.Len8(min(s.newer[subnet]+s.older[subnet], floodAttempts))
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
	s.newer, s.rotatedAt = map[netip.Addr]uint8{}, time.Now()
}
