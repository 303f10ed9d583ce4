package fairqueue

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

// RecentAttempts groups subnets into tiers by their attempts of the last 5 to 10 minutes. A queue that shares its
// resource between tiers gives a flood from many subnets a single share. The zero value is empty. It is not safe for
// concurrent use.
type RecentAttempts struct {
	// When the newer generation is full or old, the older one is dropped.
	newer, older map[netip.Addr]uint8
	rotatedAt    time.Time // when newer was created
}

// Add counts an attempt of subnet.
func (r *RecentAttempts) Add(subnet netip.Addr) {
	r.dropOlderGeneration()
	r.newer[subnet] = min(r.newer[subnet]+1, floodAttempts)
}

// Tier returns TierOf the recent attempts of subnet.
func (r *RecentAttempts) Tier(subnet netip.Addr) int {
	r.dropOlderGeneration()
	return TierOf(int(r.newer[subnet] + r.older[subnet]))
}

// HighestTier is the tier of eight or more attempts.
const HighestTier = 4

// TierOf returns 0 for no attempts, 1 for one, 2 for two or three, 3 for four to seven, and 4 for more.
func TierOf(attempts int) int { return bits.Len(uint(min(attempts, floodAttempts))) }

func (r *RecentAttempts) dropOlderGeneration() {
	age := time.Since(r.rotatedAt)
	if age < recentWindow && len(r.newer) < maxRecentSubnets {
		return
	}
	r.older = r.newer
	if age >= 2*recentWindow {
		r.older = nil
	}
	r.newer, r.rotatedAt = map[netip.Addr]uint8{}, time.Now()
}
