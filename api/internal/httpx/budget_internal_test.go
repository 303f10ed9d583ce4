package httpx

import (
	"net/netip"
	"testing"
)

func TestBodyMemoryBudget_FloodEvictsItsOwnRequests(t *testing.T) {
	t.Parallel()
	const requestBytes, requests = 2 * smallRequestBytes, 64
	budget := &BodyMemoryBudget{Limit: requests * requestBytes}
	startWaiting := func(subnet string) *BodyMemoryReservation {
		res := &BodyMemoryReservation{budget: budget, subnet: netip.MustParseAddr(subnet)}
		if !res.tryGrow(requestBytes) {
			t.Fatalf("a request from %s found no memory", subnet)
		}
		res.beginWait(func() {})
		return res
	}
	other := startWaiting("198.51.100.0")
	first := startWaiting("192.0.2.0")
	for range 10 * requests {
		startWaiting("192.0.2.0")
	}
	if !other.endWait() {
		t.Error("the flood has evicted the request of another subnet")
	}
	if first.endWait() {
		t.Error("the flood's oldest request was not evicted")
	}
}
