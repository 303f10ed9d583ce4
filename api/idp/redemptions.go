package idp

import (
	"context"
	"net/netip"
	"strconv"
	"sync"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// redemptionQueue shares a provider's requests for authorization codes between subnets, because any client can cause
// them. Subnets with a similar number of recent failures form one flow, so forged codes from many subnets leave half of
// the slots free. It is safe for concurrent use.
type redemptionQueue struct {
	slots *fairqueue.Semaphore

	mu       sync.Mutex
	failures fairqueue.RecentAttempts
}

// newRedemptionQueue returns a queue that leaves half of the connections to revalidation.
func newRedemptionQueue() *redemptionQueue {
	return &redemptionQueue{slots: fairqueue.NewSemaphore(maxConnections/2, "logins at the identity provider")}
}

// acquire waits for a slot, as fairqueue.Semaphore.Acquire does.
func (q *redemptionQueue) acquire(ctx context.Context, client netip.Addr) (release func(), err error) {
	return q.slots.Acquire(ctx, q.flowOf(clientnet.Subnet(client)))
}

func (q *redemptionQueue) flowOf(subnet netip.Addr) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if tier := q.failures.Tier(subnet); tier > 0 {
		return "tier " + strconv.Itoa(tier)
	}
	return subnet.String()
}

// countFailure records that a client's code could not be redeemed.
func (q *redemptionQueue) countFailure(client netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failures.Add(clientnet.Subnet(client))
}
