package api

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// A short request can cost milliseconds, for example for a signature. So every request except a check or a probe
// takes a turn whenever it becomes runnable: once it is complete, after each read index, after a commit of very many
// writes, and after a failed wait (rejections.go). Routes need no code for that.
//
// A check is cheap, but most of its work follows its read index, which could put thousands in front of Raft's
// heartbeats. So while many checks are in progress, further ones take a turn after their read index.

const (
	// requestsPerSlice suits requests of up to a millisecond; see fairqueue.TurnsConfig.
	requestsPerSlice = 16
	// checksPerSlice gives a client a minimum rate of 1,000 checks a second; see fairqueue.Turns.
	checksPerSlice = 64
	// maxUnpacedChecks are in progress at a listener without turns, so that ordinary load does not pay for them.
	maxUnpacedChecks = 128
)

// The subnets without a recent valid key have two flows, within which allocations and their subnets take turns. A flood
// from hundreds of subnets thus gets one share, and a new client does not wait for a turn of each.
const (
	busySubnetsFlow  = "busy subnets" // that have recently sent many requests
	quietSubnetsFlow = "quiet subnets"
)

// requestTurns shares a listener's turns between principals and subnets. Its methods are safe for concurrent use.
type requestTurns struct {
	subnets *fairqueue.AuthenticatedSubnets
	pools   *fairqueue.TurnPools

	mu       sync.Mutex
	requests fairqueue.RecentAttempts // of the unauthenticated subnets
}

func newRequestTurns(subnets *fairqueue.AuthenticatedSubnets, c fairqueue.TurnsConfig) *requestTurns {
	c.Work = "requests from this subnet"
	return &requestTurns{subnets: subnets, pools: fairqueue.NewTurnPools(c)}
}

// begin returns the function with which a new request from subnet takes its turns.
func (t *requestTurns) begin(subnet netip.Addr, yield func()) (take func(context.Context) error) {
	pool := t.pools.Authenticated
	path, isAuthenticated := t.subnets.Path(subnet)
	if !isAuthenticated {
		pool = t.pools.Unauthenticated
		path = t.countUnauthenticated(subnet)
	}
	return func(ctx context.Context) error { return pool.TakeAt(ctx, path, yield) }
}

// countUnauthenticated returns the path of a new request from an unauthenticated subnet.
func (t *requestTurns) countUnauthenticated(subnet netip.Addr) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.requests.Add(subnet)
	flow := quietSubnetsFlow
	if t.requests.Tier(subnet) == fairqueue.HighestTier {
		flow = busySubnetsFlow
	}
	return []string{flow, clientnet.Allocation(subnet).String(), subnet.String()}
}

// subnetOf returns the subnet of a request's client. Behind a trusted proxy, that is not the connection's.
func (rt *router) subnetOf(r *http.Request) netip.Addr {
	return clientnet.Subnet(rt.addresses.ClientAddr(r))
}

// withTurns returns ctx with the turns of the request's subnet.
func (rt *router) withTurns(ctx context.Context, turns *requestTurns, r *http.Request) context.Context {
	subnet := rt.subnetOf(r)
	take := turns.begin(subnet, rt.server.yield)
	return contract.WithTurns(ctx, func(ctx context.Context) error {
		err := take(ctx)
		if err != nil && !errors.Is(ctx.Err(), context.Canceled) { // the client is still waiting
			rt.shedLog.Log(rt.server.config.Logger, slog.LevelWarn, "shed",
				"overloaded: rejecting the requests of a subnet that exceeds its share", "subnet", subnet.String())
		}
		return err
	})
}
