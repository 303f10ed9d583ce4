package connlimit

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
)

// Turns slow a flood down only if it waits for its responses. One that disconnects instead keeps its rate, and each of
// its requests costs a whole connection. So the new connections of a subnet that abandons requests take slow turns, and
// while many of them wait, further ones are closed at once. A node that keeps up closes none.

const (
	// abandonWindow is the period in which abandoned requests are counted. They are remembered for one more.
	abandonWindow = 2 * time.Second
	// A subnet is penalized from minSubnetAbandoned recent requests on, if the port has minPortAbandoned. Browsers and
	// timeouts abandon some, too.
	minSubnetAbandoned = 4
	minPortAbandoned   = 256
	// maxAbandoningSubnets bounds the memory of one window.
	maxAbandoningSubnets = 1 << 14
	// maxPenalizedWaiters is shared by the penalized subnets; one gets half.
	maxPenalizedWaiters = 256
)

// subnetCounts is a sum, and its parts by subnet. The zero value is empty.
type subnetCounts struct {
	total    int
	bySubnet map[netip.Addr]int // no zero values
}

func (c *subnetCounts) add(subnet netip.Addr, n int) {
	if c.bySubnet == nil {
		c.bySubnet = map[netip.Addr]int{}
	}
	c.total += n
	c.bySubnet[subnet] += n
	if c.bySubnet[subnet] == 0 {
		delete(c.bySubnet, subnet)
	}
}

// abandonedRequests decides which subnets of a port are penalized. The zero value is empty, and it is safe for
// concurrent use.
type abandonedRequests struct {
	mu           sync.Mutex
	newer, older subnetCounts
	rotatedAt    time.Time
	waiters      subnetCounts // penalized connections that have not had their first turn
}

func (a *abandonedRequests) rotateLocked() {
	age := time.Since(a.rotatedAt)
	if age < abandonWindow && len(a.newer.bySubnet) < maxAbandoningSubnets {
		return
	}
	a.older = a.newer
	if age >= 2*abandonWindow {
		a.older = subnetCounts{}
	}
	a.newer = subnetCounts{}
	a.rotatedAt = time.Now()
}

func (a *abandonedRequests) add(subnet netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rotateLocked()
	a.newer.add(subnet, 1)
}

// admits reports whether subnet may open another connection. A rejection counts as an abandoned request, or it would
// end the penalty.
func (a *abandonedRequests) admits(subnet netip.Addr) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	waiters := a.waiters.bySubnet[subnet]
	if waiters == 0 || fairqueue.MayTakeSlot(waiters, maxPenalizedWaiters-a.waiters.total) {
		return true
	}
	a.rotateLocked()
	a.newer.add(subnet, 1)
	return false
}

// beginWaitIfPenalized reports whether subnet is penalized. The caller must then call endWait.
func (a *abandonedRequests) beginWaitIfPenalized(subnet netip.Addr) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rotateLocked()
	ofPort, ofSubnet := a.newer.total+a.older.total, a.newer.bySubnet[subnet]+a.older.bySubnet[subnet]
	if ofPort < minPortAbandoned || ofSubnet < minSubnetAbandoned {
		return false
	}
	a.waiters.add(subnet, 1)
	return true
}

func (a *abandonedRequests) endWait(subnet netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiters.add(subnet, -1)
}

// watchForAbandonment precedes each request. No read or write of a quick one fails if its client has left, so a crowded
// port asks the kernel, once for each connection.
func (c *Conn) watchForAbandonment() {
	isFirstInCrowd := !c.hasRequests.Load() && c.limiter.open.Load() > crowd
	if isFirstInCrowd && socket.HasPeerClosed(c.Conn) {
		c.countAbandoned()
		return
	}
	c.owesResponse.Store(true)
}

// countAbandoned records that the client has left before its response began.
func (c *Conn) countAbandoned() {
	if !c.isProxy() {
		c.limiter.abandoned.add(c.key.Load().subnet)
	}
}

// awaitPenalty follows the first input of a connection.
func (c *Conn) awaitPenalty() error {
	lim, subnet := c.limiter, c.key.Load().subnet
	if c.isProxy() || !lim.abandoned.beginWaitIfPenalized(subnet) {
		return nil
	}
	defer lim.abandoned.endWait(subnet)
	return c.awaitTurn(lim.penaltyTurns)
}
