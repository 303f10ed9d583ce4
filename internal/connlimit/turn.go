package connlimit

import (
	"errors"
	"net"
	"os"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// The turns in a time slice; see fairqueue.TurnsConfig. A key exchange takes up to a millisecond and a short request a
// tenth of that, so either kind keeps other goroutines waiting for at most about 15 ms.
const (
	longTurnsPerSlice    = 16
	shortTurnsPerSlice   = 128
	penaltyTurnsPerSlice = 2 // a connection with its request and its end; see abandoned.go
)

const (
	// shortBytes is the input of a short request. As the shortest possible header lines, it takes shortCost to parse.
	shortBytes = 2 << 10
	shortCost  = 100 * time.Microsecond
	// pacedBytes is the input that a connection in use may read between two turns: one full TLS record.
	pacedBytes = 16 << 10
	// crowd is the number of open connections above which short requests need turns, too.
	crowd = 128
)

func newTurnPools(c fairqueue.TurnsConfig) *fairqueue.TurnPools {
	c.Work = "connections"
	return fairqueue.NewTurnPools(c)
}

// takeTurn waits for a turn. Principals have equal shares of the authenticated pool, and allocations of the other,
// within which their subnets take turns. cohort is "" unless c is in the flow of the proxies.
func (c *Conn) takeTurn(pools *fairqueue.TurnPools, cohort string) error {
	limits, flow := &c.limiter.limits, *c.flow.Load()
	if c.isProxy() || c.pinned.Load() {
		return pools.Authenticated.TakeAt(c.ctx, []string{flow, cohort, ""}, limits.Yield)
	}
	subnet := c.key.Load().subnet
	if path, ok := limits.Authenticated.Path(subnet); ok {
		return pools.Authenticated.TakeAt(c.ctx, path, limits.Yield)
	}
	return pools.Unauthenticated.TakeAt(c.ctx, []string{clientnet.Allocation(subnet).String(), flow}, limits.Yield)
}

// awaitTurn precedes computation that a client can cause without a key. It returns net.ErrClosed if the connection is
// closed meanwhile, which saves that computation.
func (c *Conn) awaitTurn(turns *fairqueue.TurnPools) error {
	return c.awaitTurnInCohort(turns, c.currentCohort())
}

func (c *Conn) awaitTurnInCohort(turns *fairqueue.TurnPools, cohort string) error {
	err := c.takeTurn(turns, cohort)
	if err != nil || c.ctx.Err() != nil {
		return net.ErrClosed
	}
	return nil
}

func (k subnetKey) flow() string {
	if k.trusted {
		return "trusted"
	}
	return k.subnet.String()
}

// clientOf names the client that a subnet belongs to: the trusted proxies, its principal, or else its allocation.
func (lim *Limiter) clientOf(k subnetKey) string {
	if k.trusted {
		return k.flow()
	}
	if path, isAuthenticated := lim.limits.Authenticated.Path(k.subnet); isAuthenticated {
		return path[0]
	}
	return clientnet.Allocation(k.subnet).String()
}

// awaitTurnForInput waits for the turn that an idle connection needs after it has read n bytes, if any. They follow
// the earlier bytes of the same request.
func (c *Conn) awaitTurnForInput(earlier int64, n int) error {
	lim := c.limiter
	if isFirstInput := earlier == 0 && !c.established.Load(); isFirstInput {
		if err := c.awaitPenalty(); err != nil {
			return err
		}
	}
	var turns *fairqueue.TurnPools
	inHandshake := lim.limits.TLS && !c.established.Load()
	switch {
	case !inHandshake && earlier < maxHeaderTurnBytes && c.hasRecentLongTurn():
		return nil
	case inHandshake || earlier+int64(n) > shortBytes:
		turns = lim.longTurns
	case lim.open.Load() > crowd:
		turns = lim.shortTurns
	default:
		return nil
	}
	if earlier == 0 {
		c.moveToBack() // or the time for which it was idle would have it evicted during the wait
	}
	return c.awaitTurnForHeader(turns)
}

// hasClientLeft takes the error of a read or write.
func (c *Conn) hasClientLeft(err error) bool {
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && c.ctx.Err() == nil
}

// paceDisconnect waits for a turn if err says that the client of a crowded port has left. A client can close thousands
// of connections at once, and the failure of each request costs as much as a short request.
func (c *Conn) paceDisconnect(err error) {
	if !c.hasClientLeft(err) {
		return
	}
	if wasOwed := c.owesResponse.Swap(false); wasOwed {
		c.countAbandoned()
	}
	sharesFlow := c.isProxy() || c.pinned.Load() // with requests that would wait behind the disconnects
	if !sharesFlow && c.limiter.open.Load() > crowd {
		c.AwaitRequestTurn()
	}
}

// paceInput waits for the turn that a connection in use needs after it has read n bytes, if any.
func (c *Conn) paceInput(n int) error {
	if !c.limiter.limits.PaceInput || c.unpaced.Add(int64(n)) < pacedBytes {
		return nil
	}
	return c.AwaitInputTurn()
}

// AwaitInputTurn waits for the turn of input that costs about as much as a TLS handshake. It returns net.ErrClosed if
// the connection is closed.
func (c *Conn) AwaitInputTurn() error {
	c.unpaced.Store(0)
	return c.awaitTurn(c.limiter.longTurns)
}

// AwaitRequestTurn waits for the turn of a short request. It returns early if the connection is closed, which fails
// that request.
func (c *Conn) AwaitRequestTurn() { _ = c.awaitTurn(c.limiter.shortTurns) }

// BeginRequest is SetInUse(true) for a protocol whose connections are idle between requests. A pipelined request first
// waits for a turn, because its connection would otherwise compute without ever waiting for the client.
func (c *Conn) BeginRequest() {
	c.watchForAbandonment()
	c.hasRequests.Store(true)
	if pipelined := c.received.Load() == 0; pipelined {
		_ = c.awaitTurnForHeader(c.limiter.shortTurns) // a closed connection fails the request
	}
	c.SetInUse(true)
}
