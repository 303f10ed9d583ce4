package idp

import (
	"context"
	"net/netip"
	"strconv"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// maxKnownSubnets limits the subnets for which a redemptionQueue remembers a login. They take about 3 MiB.
const maxKnownSubnets = 1 << 14

// redemptionQueue shares a provider's requests for authorization codes, because any client can cause them. A subnet is
// known once a login from it has succeeded at this node. A flood gets few flows, however many subnets it has:
//
//  1. Known subnets without recent failures form one flow for each user who was the last to log in from them.
//  2. The other known subnets form one flow for each tier of recent failures, and so do the unknown ones.
//
// It is safe for concurrent use.
type redemptionQueue struct {
	slots *fairqueue.Semaphore

	mu           sync.Mutex
	failures     fairqueue.RecentAttempts
	lastSubjects *simplelru.LRU[netip.Addr, string] // by known subnet
}

// newRedemptionQueue returns a queue that leaves half of the connections to revalidation.
func newRedemptionQueue() *redemptionQueue {
	lastSubjects, _ := simplelru.NewLRU[netip.Addr, string](maxKnownSubnets, nil) // fails only for a size below 1
	return &redemptionQueue{
		slots: fairqueue.NewSemaphore(maxConnections/2, "logins at the identity provider"), lastSubjects: lastSubjects,
	}
}

// acquire waits for a slot, as fairqueue.Semaphore.Acquire does.
func (q *redemptionQueue) acquire(ctx context.Context, client netip.Addr) (release func(), err error) {
	return q.slots.Acquire(ctx, q.flowOf(clientnet.Subnet(client)))
}

func (q *redemptionQueue) flowOf(subnet netip.Addr) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	tier := q.failures.Tier(subnet)
	switch subject, known := q.lastSubjects.Peek(subnet); {
	case !known:
		return "unknown, tier " + strconv.Itoa(tier)
	case tier > 0:
		return "known, tier " + strconv.Itoa(tier)
	default:
		return "user " + subject
	}
}

// countLogin records that a client's code belonged to a user who may log in.
func (q *redemptionQueue) countLogin(client netip.Addr, subject string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastSubjects.Add(clientnet.Subnet(client), subject)
}

// countFailure records that a client's code could not be redeemed, or belonged to a user who may not log in.
func (q *redemptionQueue) countFailure(client netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failures.Add(clientnet.Subnet(client))
}
