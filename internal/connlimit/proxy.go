package connlimit

import (
	"context"
	"net/netip"
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// All clients of trusted proxies, and their health checks, have one flow: a request's client is unknown until its
// header is parsed. Three rules keep one client's flood from filling that flow:
//
//  1. Requests that began at about the same time form a cohort, and cohorts take turns. A request thus passes an
//     earlier burst.
//  2. One turn covers a whole header that has already arrived. A flood thus holds few half-parsed headers.
//  3. A parsed request takes one more turn, for which only a few requests of its client's allocation may wait. The
//     rest of a flood waits for those, in turns by subnet, and its connections send nothing new meanwhile.

const (
	// cohortInterval is the time within which requests form a cohort.
	cohortInterval = 100 * time.Millisecond
	// headerTurnValidity is how long a turn covers the rest of its header. Without a limit, thousands of clients could
	// take their turns one by one, and then send the rest at once.
	headerTurnValidity = 100 * time.Millisecond
	// maxHeaderTurnBytes is the input that a turn covers. It exceeds the longest HTTP header.
	maxHeaderTurnBytes = 24 << 10
	// turnsPerAllocation is how many parsed requests of one clientnet.Allocation can wait for a turn. It is enough to
	// keep the turns busy.
	turnsPerAllocation = 32
)

// forwardedHeader describes the turns that a proxy's request has taken so far.
type forwardedHeader struct {
	cohort  string
	turns   *fairqueue.TurnPools // of the last one
	granted time.Time            // likewise
}

func newForwardedSlots() *fairqueue.Semaphore {
	return fairqueue.NewFlowLimit(turnsPerAllocation, "requests from this network")
}

// currentCohort returns the member for a turn that begins now; "" unless it is in the flow of the proxies.
func (c *Conn) currentCohort() string {
	if !c.isProxy() || c.pinned.Load() {
		return ""
	}
	return strconv.FormatInt(int64(time.Since(c.limiter.started)/cohortInterval), 10)
}

// awaitTurnForHeader is awaitTurn for a part of a request whose client is not known yet.
func (c *Conn) awaitTurnForHeader(turns *fairqueue.TurnPools) error {
	if !c.isProxy() {
		return c.awaitTurn(turns)
	}
	cohort := c.currentCohort()
	if earlier := c.header.Load(); earlier != nil {
		cohort = earlier.cohort
	}
	defer c.loseProtectionIfSlow()()
	began := time.Now()
	err := c.awaitTurnInCohort(turns, cohort)
	c.excludeFromReadDeadline(began) // or a flood would time out and return without ever reaching AwaitClientTurn
	c.header.Store(&forwardedHeader{cohort: cohort, turns: turns, granted: time.Now()})
	return err
}

// hasRecentLongTurn reports whether the rest of a proxy's header needs no further turn.
func (c *Conn) hasRecentLongTurn() bool {
	header := c.header.Load()
	return header != nil && header.turns == c.limiter.longTurns && time.Since(header.granted) < headerTurnValidity
}

// AwaitClientTurn must follow the header of each request. It returns at once unless the connection is a trusted proxy's
// and the header has taken a turn. Otherwise it calls client for the address of the request's client. It returns
// early if the connection is closed or the request's context is done.
func (c *Conn) AwaitClientTurn(ctx context.Context, client func() netip.Addr) {
	header := c.header.Swap(nil)
	if header == nil {
		return
	}
	defer c.loseProtectionIfSlow()()
	address := client()
	c.beginForwardedRequest(address)
	allocation, subnet := clientnet.Allocation(address).String(), clientnet.Subnet(address).String()
	release, err := c.limiter.forwardedSlots.AcquireAsMember(ctx, allocation, subnet)
	if err != nil {
		return
	}
	defer release()
	_ = c.awaitTurn(header.turns)
}

// loseProtectionIfSlow calls BeginWait if Limits.SlowRequest passes before done is called. A flood would otherwise fill
// the port with protected connections that wait for their turns, and displace those of the proxy's other clients.
func (c *Conn) loseProtectionIfSlow() (done func()) {
	limit := c.limiter.limits.SlowRequest
	if limit == 0 {
		return func() {}
	}
	began := make(chan struct{})
	timer := time.AfterFunc(limit, func() {
		c.BeginWait()
		close(began)
	})
	return func() {
		if !timer.Stop() {
			<-began
			c.EndWait()
		}
	}
}

// awaitTurnForRejectedHeader precedes a write. A response without a call of AwaitClientTurn rejects a header that could
// not be parsed, and all such requests count as one client's.
func (c *Conn) awaitTurnForRejectedHeader() {
	if c.hasRequests.Load() && c.inUse.Load() {
		c.AwaitClientTurn(c.ctx, func() netip.Addr { return netip.Addr{} })
	}
}
