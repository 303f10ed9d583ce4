package api

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// A short request can cost milliseconds, for example for a signature. So every request except a check or a probe
// takes a turn whenever it becomes runnable: once it is complete, and after each read index. Routes need no code for
// that.

// requestsPerSlice suits requests of up to a millisecond; see fairqueue.NewTurns.
const requestsPerSlice = 16

// busySubnetsFlow is the flow of all subnets that have recently sent many requests, but no valid key. A flood from
// hundreds of subnets thus gets one share, and other clients do not wait for a turn of each.
const busySubnetsFlow = "busy subnets"

// subnetTurns shares a listener's turns between subnets. Its methods are safe for concurrent use.
type subnetTurns struct {
	slots *fairqueue.Turns

	mu                        sync.Mutex
	requests, authentications fairqueue.RecentAttempts
}

func newSubnetTurns() *subnetTurns {
	return &subnetTurns{slots: fairqueue.NewTurns(requestsPerSlice, "requests from this subnet")}
}

// countRequest returns the flow of a new request from subnet.
func (t *subnetTurns) countRequest(subnet netip.Addr) (flow string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.requests.Add(subnet)
	switch {
	case t.authentications.Tier(subnet) > 0:
		return subnet.String()
	case t.requests.Tier(subnet) == fairqueue.HighestTier:
		return busySubnetsFlow
	case t.requests.IsAllocationBusy(subnet): // its flood can send each request from a fresh subnet
		return "allocation " + clientnet.Allocation(subnet).String()
	}
	return subnet.String()
}

func (t *subnetTurns) countAuthentication(subnet netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.authentications.Add(subnet)
}

// markAuthenticated records that a request had a valid key or password, for its subnet's turns and TLS handshakes.
func (rt *router) markAuthenticated(r *http.Request) {
	rt.turns.countAuthentication(rt.subnetOf(r))
	httpx.MarkAuthenticated(r)
}

// subnetOf returns the subnet of a request's client. Behind a trusted proxy, that is not the connection's.
func (rt *router) subnetOf(r *http.Request) netip.Addr {
	return clientnet.Subnet(rt.addresses.ClientAddr(r))
}

// withTurns returns ctx with the turns of the request's subnet.
func (rt *router) withTurns(ctx context.Context, r *http.Request) context.Context {
	subnet := rt.subnetOf(r)
	flow, member := rt.turns.countRequest(subnet), subnet.String()
	return contract.WithTurns(ctx, func(ctx context.Context) error {
		err := rt.turns.slots.TakeAsMember(ctx, flow, member, rt.server.yield)
		if err != nil && ctx.Err() == nil { // the client is still waiting
			rt.shedLog.Log(rt.server.config.Logger, slog.LevelWarn, "shed",
				"overloaded: rejecting the requests of a subnet that exceeds its share", "subnet", member)
		}
		return err
	})
}
