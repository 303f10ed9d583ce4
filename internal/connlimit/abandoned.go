package connlimit

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
)

// Turns slow a flood down only if it waits for its responses. One that disconnects instead keeps its rate, and each of
// its requests costs a whole connection. So the new connections of a subnet that abandons requests take slow turns, and
// while many of them wait, further ones are closed at once. A node that keeps up closes only abandoned ones.

const (
	// abandonWindow is the period in which abandoned requests are counted. They are remembered for one more.
	abandonWindow = 2 * time.Second
	// A subnet is penalized from minSubnetAbandoned recent requests on, if the port has minPortAbandoned. Browsers and
	// timeouts abandon some, too.
	minSubnetAbandoned = 4
	minPortAbandoned   = 256
	// One request suffices if the subnet's client has minClientAbandoned, or a flood could spread over more subnets.
	minClientAbandoned = 16
	// maxAbandoningSubnets bounds the memory of one window.
	maxAbandoningSubnets = 1 << 14
	// maxPenalizedWaiters is shared by the clients of the penalized subnets; one gets half.
	maxPenalizedWaiters = 256
)

// abandonedRequests decides which subnets of a port are penalized. It is safe for concurrent use.
type abandonedRequests struct {
	clientOf func(subnet netip.Addr) string

	mu           sync.Mutex
	newer, older abandonedInWindow
	rotatedAt    time.Time
	waiters      counts[string] // penalized connections that have not had their first turn, by client
}

type abandonedInWindow struct {
	subnets counts[netip.Addr]
	clients counts[string]
}

func (a *abandonedRequests) rotateLocked() {
	age := time.Since(a.rotatedAt)
	if age < abandonWindow && len(a.newer.subnets.byKey) < maxAbandoningSubnets {
		return
	}
	a.older = a.newer
	if age >= 2*abandonWindow {
		a.older = abandonedInWindow{}
	}
	a.newer = abandonedInWindow{}
	a.rotatedAt = time.Now()
}

func (a *abandonedRequests) add(subnet netip.Addr) {
	client := a.clientOf(subnet)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rotateLocked()
	a.addLocked(subnet, client)
}

func (a *abandonedRequests) addLocked(subnet netip.Addr, client string) {
	a.newer.subnets.add(subnet, 1)
	a.newer.clients.add(client, 1)
}

// recentlyAbandoned counts the requests of one subnet and of its client.
type recentlyAbandoned struct {
	client             string
	ofSubnet, ofClient int
}

// recentLocked returns the zero value if the port has few abandoned requests, or the subnet has none.
func (a *abandonedRequests) recentLocked(subnet netip.Addr) recentlyAbandoned {
	a.rotateLocked()
	ofPort := a.newer.subnets.total + a.older.subnets.total
	ofSubnet := a.newer.subnets.byKey[subnet] + a.older.subnets.byKey[subnet]
	if ofPort < minPortAbandoned || ofSubnet == 0 {
		return recentlyAbandoned{}
	}
	client := a.clientOf(subnet)
	ofClient := a.newer.clients.byKey[client] + a.older.clients.byKey[client]
	return recentlyAbandoned{client: client, ofSubnet: ofSubnet, ofClient: ofClient}
}

func (r recentlyAbandoned) isPenalized() bool {
	return r.ofSubnet >= minSubnetAbandoned || r.ofClient >= minClientAbandoned
}

// ofClient returns recentlyAbandoned.ofClient.
func (a *abandonedRequests) ofClient(subnet netip.Addr) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.recentLocked(subnet).ofClient
}

// admits reports whether subnet may open another connection. A rejection counts as an abandoned request, or it would
// end the penalty.
func (a *abandonedRequests) admits(subnet netip.Addr) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	recent := a.recentLocked(subnet)
	if !recent.isPenalized() {
		return true
	}
	waiters := a.waiters.byKey[recent.client]
	if waiters == 0 || fairqueue.MayTakeSlot(waiters, maxPenalizedWaiters-a.waiters.total) {
		return true
	}
	a.addLocked(subnet, recent.client)
	return false
}

// beginWaitIfPenalized reports whether subnet is penalized. The caller must then call endWait for client.
func (a *abandonedRequests) beginWaitIfPenalized(subnet netip.Addr) (client string, isPenalized bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	recent := a.recentLocked(subnet)
	if !recent.isPenalized() {
		return "", false
	}
	a.waiters.add(recent.client, 1)
	return recent.client, true
}

func (a *abandonedRequests) endWait(client string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiters.add(client, -1)
}

// watchForAbandonment precedes each request. No read or write of a quick one fails if its client has left, so a crowded
// port asks the kernel, once for each connection. It ends a flood's request at once, because net/http notices a
// disconnect only after the handler has read the body.
func (c *Conn) watchForAbandonment() {
	isFirstInCrowd := !c.hasRequests.Load() && c.limiter.open.Load() > crowd
	if !isFirstInCrowd || !socket.HasPeerClosed(c.Conn) {
		c.owesResponse.Store(true)
		return
	}
	isFlooding := c.IsFlooding() // before this request counts
	c.countAbandoned()
	if isFlooding {
		c.abort()
	}
}

// isAbandonedByFlood reports whether a new connection is a flood's, and its client has already left. Its request would
// be canceled anyway. Closing it now saves a goroutine, the parsing, the handler and a line in the log.
// A half-close counts as leaving, as it does for net/http.
func (lim *Limiter) isAbandonedByFlood(raw net.Conn, key subnetKey) bool {
	return lim.isFlooding(key) && socket.HasPeerClosed(raw)
}

// countAbandoned records that the client has left before its response began.
func (c *Conn) countAbandoned() {
	if !c.isProxy() {
		c.limiter.abandoned.add(c.key.Load().subnet)
	}
}

// IsFlooding reports whether the connection's subnet takes part in a flood of abandoned requests. That needs more of
// them than a penalty, which an office can reach beside another client's flood.
func (c *Conn) IsFlooding() bool { return c.limiter.isFlooding(*c.key.Load()) }

// isFlooding requires a client with a key to be a flood by itself. Otherwise any other client could supply the port's
// count, and so cancel the logouts of a service that does not wait for their responses.
func (lim *Limiter) isFlooding(key subnetKey) bool {
	if key.trusted {
		return false
	}
	abandoned := lim.abandoned.ofClient(key.subnet)
	if abandoned < minClientAbandoned {
		return false
	}
	_, isAuthenticated := lim.limits.Authenticated.Path(key.subnet)
	return !isAuthenticated || abandoned >= minPortAbandoned
}

// awaitPenalty follows the first input of a connection.
func (c *Conn) awaitPenalty() error {
	if c.isProxy() {
		return nil
	}
	lim := c.limiter
	client, isPenalized := lim.abandoned.beginWaitIfPenalized(c.key.Load().subnet)
	if !isPenalized {
		return nil
	}
	defer lim.abandoned.endWait(client)
	return c.awaitTurn(lim.penaltyTurns)
}
