package fairqueue

import (
	"maps"
	"math/bits"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

const (
	// recentWindow is the minimum time for which a subnet is remembered, unless there are too many.
	recentWindow = 5 * time.Minute
	// maxRecentSubnets limits the subnets per recentWindow. 16,384 take about a megabyte.
	maxRecentSubnets = 1 << 14
	// floodAttempts is the number of recent attempts from which subnets are no longer told apart.
	floodAttempts = 8
	// busySubnets is the number of recent subnets that makes an allocation busy. With maxRecentSubnets, that recognizes a
	// flood of fresh subnets from up to 256 allocations.
	busySubnets = 64
	// An allocation with more than keptSubnets gives way in a full generation. No IPv4 allocation has that many.
	keptSubnets = 256
)

// RecentAttempts groups subnets into tiers by their attempts of the last 5 to 10 minutes. A queue that shares its
// resource between tiers gives a flood from many subnets a single share. The zero value is empty. It is not safe for
// concurrent use.
type RecentAttempts struct {
	// When the newer generation is old, or full of small allocations, the older one is dropped.
	newer, older generation
	rotatedAt    time.Time // when newer was created
}

type generation struct {
	attempts map[netip.Addr]uint8  // by subnet
	subnets  map[netip.Addr]uint16 // by clientnet.Allocation: at least the number of its keys in attempts
}

func (g generation) isFull() bool { return max(len(g.attempts), len(g.subnets)) >= maxRecentSubnets }

// forgetLargeAllocations makes room at the cost of the allocations with the most subnets. They stay busy.
func (g generation) forgetLargeAllocations() {
	maps.DeleteFunc(g.attempts, func(subnet netip.Addr, _ uint8) bool {
		return g.subnets[clientnet.Allocation(subnet)] > keptSubnets
	})
	for allocation, subnets := range g.subnets {
		if subnets > keptSubnets {
			g.subnets[allocation] = busySubnets
		}
	}
}

// Add counts an attempt of subnet.
func (r *RecentAttempts) Add(subnet netip.Addr) {
	r.makeRoom()
	attempts := r.newer.attempts[subnet]
	if attempts == 0 {
		r.newer.subnets[clientnet.Allocation(subnet)]++
	}
	r.newer.attempts[subnet] = min(attempts+1, floodAttempts)
}

// Tier returns TierOf the recent attempts of subnet.
func (r *RecentAttempts) Tier(subnet netip.Addr) int {
	r.makeRoom()
	return TierOf(int(r.newer.attempts[subnet] + r.older.attempts[subnet]))
}

// IsAllocationBusy reports whether many subnets of the same clientnet.Allocation as subnet have recent attempts. An
// IPv6 allocation has more subnets than can be remembered, so each attempt of its flood can look like a first one.
func (r *RecentAttempts) IsAllocationBusy(subnet netip.Addr) bool {
	r.makeRoom()
	allocation := clientnet.Allocation(subnet)
	return max(r.newer.subnets[allocation], r.older.subnets[allocation]) >= busySubnets
}

// Forget removes the attempts of subnet.
func (r *RecentAttempts) Forget(subnet netip.Addr) {
	for _, g := range []generation{r.newer, r.older} {
		if g.attempts[subnet] == 0 {
			continue
		}
		delete(g.attempts, subnet)
		allocation := clientnet.Allocation(subnet)
		g.subnets[allocation]--
		if g.subnets[allocation] == 0 {
			delete(g.subnets, allocation)
		}
	}
}

// HighestTier is the tier of eight or more attempts.
const HighestTier = 4

// TierOf returns 0 for no attempts, 1 for one, 2 for two or three, 3 for four to seven, and 4 for more.
func TierOf(attempts int) int { return bits.Len(uint(min(attempts, floodAttempts))) }

func (r *RecentAttempts) makeRoom() {
	if r.newer.isFull() {
		r.newer.forgetLargeAllocations()
	}
	age := time.Since(r.rotatedAt)
	if age < recentWindow && !r.newer.isFull() {
		return
	}
	r.older = r.newer
	if age >= 2*recentWindow {
		r.older = generation{}
	}
	r.newer = generation{attempts: map[netip.Addr]uint8{}, subnets: map[netip.Addr]uint16{}}
	r.rotatedAt = time.Now()
}
