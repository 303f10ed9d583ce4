package fairqueue_test

import (
	"net/netip"
	"testing"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

func subnetOf(allocation, subnet int) netip.Addr {
	return netip.AddrFrom16([16]byte{0x3f, 0xff, byte(allocation >> 8), byte(allocation), byte(subnet >> 8), byte(subnet)})
}

func TestRecentAttempts_LargeAllocationEvictsOnlyItself(t *testing.T) {
	t.Parallel()
	var recent fairqueue.RecentAttempts
	recent.Add(subnetOf(1, 0))
	for i := range 60_000 {
		recent.Add(subnetOf(2, i))
		if got, want := recent.IsAllocationBusy(subnetOf(2, 0xffff)), i+1 >= 64; got != want {
			t.Fatalf("after %d subnets, the allocation is busy: %v, want %v", i+1, got, want)
		}
	}
	if got := recent.Tier(subnetOf(1, 0)); got != 1 {
		t.Errorf("a subnet of another allocation has tier %d after one attempt, want 1", got)
	}
	if got := recent.Tier(subnetOf(2, 0)); got != 0 {
		t.Errorf("the first subnet of the flood has tier %d, want it forgotten", got)
	}
}

func TestRecentAttempts_ManyAllocationsEvictTheOldest(t *testing.T) {
	t.Parallel()
	var recent fairqueue.RecentAttempts
	const allocations = 40_000
	for i := range allocations {
		recent.Add(subnetOf(i, 0))
	}
	if first, last := recent.Tier(subnetOf(0, 0)), recent.Tier(subnetOf(allocations-1, 0)); first != 0 || last != 1 {
		t.Errorf("got tiers %d and %d for the first and the last subnet, want 0 and 1", first, last)
	}
}
