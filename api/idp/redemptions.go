package idp

import (
	"context"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// maxRedemptions limits a provider's concurrent requests for authorization codes.
const maxRedemptions = 32

// maxKnownNetworks limits the networks, and the users, for which a redemptionQueue remembers a login.
const maxKnownNetworks = 1 << 14

// userPause is the time without a login after which a user's login is no part of a flood.
const userPause = 10 * time.Minute

// redemptionQueue shares a provider's requests for authorization codes, because any client can cause them. A network
// (IPv4 address, IPv6 /64) is known once a login from it has succeeded at this node. A flood gets few flows, however
// many networks it has:
//
//  1. Known networks without recent failures form one flow for each user who was the last to log in from them.
//  2. The other known networks form one flow for each tier of their recent failures.
//  3. Unknown networks form one flow for each tier of their subnets' recent requests. A burst has not failed yet when
//     it arrives, and that of a user never does. A user's first login after userPause clears the count of its subnet,
//     so that an office with many users and addresses does not count as a flood.
//
// Within a flow, allocations take turns, as do their subnets and their sources (see sourceOf). It is safe
// for concurrent use.
type redemptionQueue struct {
	slots *fairqueue.Semaphore

	mu              sync.Mutex
	lastSubjects    *simplelru.LRU[netip.Addr, string] // by known network
	lastLogins      *simplelru.LRU[string, time.Time]  // by subject
	knownFailures   fairqueue.RecentAttempts           // by network
	unknownRequests fairqueue.RecentAttempts           // by subnet
}

func newRedemptionQueue() *redemptionQueue {
	lastSubjects, _ := simplelru.NewLRU[netip.Addr, string](maxKnownNetworks, nil) // fails only for a size below 1
	lastLogins, _ := simplelru.NewLRU[string, time.Time](maxKnownNetworks, nil)
	return &redemptionQueue{
		slots:        fairqueue.NewSemaphore(maxRedemptions, "logins at the identity provider"),
		lastSubjects: lastSubjects, lastLogins: lastLogins,
	}
}

// acquire waits for a slot, with the errors of fairqueue.Semaphore.Acquire. The caller must call release.
func (q *redemptionQueue) acquire(ctx context.Context, client netip.Addr) (release func(), err error) {
	flow := q.countRequest(client)
	path := []string{flow, clientnet.Allocation(client).String(), clientnet.Subnet(client).String(), q.sourceOf(client)}
	return q.slots.AcquireAt(ctx, path)
}

// sourceOf names the network of a client if that is known, and otherwise its subnet.
func (q *redemptionQueue) sourceOf(client netip.Addr) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if network := clientnet.Network(client); q.lastSubjects.Contains(network) {
		return "network " + network.String()
	}
	return "subnet " + clientnet.Subnet(client).String()
}

// ownerOf names the user who was the last to log in from a client's network, and otherwise the client's subnet.
func (q *redemptionQueue) ownerOf(client netip.Addr) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if subject, known := q.lastSubjects.Peek(clientnet.Network(client)); known {
		return "user " + subject
	}
	return "subnet " + clientnet.Subnet(client).String()
}

// countRequest records a request and returns its flow.
func (q *redemptionQueue) countRequest(client netip.Addr) (flow string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	network, subnet := clientnet.Network(client), clientnet.Subnet(client)
	subject, known := q.lastSubjects.Peek(network)
	if !known {
		tier := q.unknownRequests.Tier(subnet)
		q.unknownRequests.Add(subnet)
		return "unknown, tier " + strconv.Itoa(tier)
	}
	if tier := q.knownFailures.Tier(network); tier > 0 {
		return "known, tier " + strconv.Itoa(tier)
	}
	return "user " + subject
}

// countLogin records that a client's code belonged to a user who may log in.
func (q *redemptionQueue) countLogin(client netip.Addr, subject string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastSubjects.Add(clientnet.Network(client), subject)
	if last, _ := q.lastLogins.Peek(subject); time.Since(last) >= userPause {
		q.unknownRequests.Forget(clientnet.Subnet(client))
	}
	q.lastLogins.Add(subject, time.Now())
}

// countFailure records that a client's code could not be redeemed, or belonged to a user who may not log in.
func (q *redemptionQueue) countFailure(client netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if network := clientnet.Network(client); q.lastSubjects.Contains(network) {
		q.knownFailures.Add(network)
	}
}
