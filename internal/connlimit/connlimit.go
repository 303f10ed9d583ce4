// Package connlimit keeps one client from taking all connections of a port.
//
// A connection is either in use or idle. When a limit is reached, a new connection evicts one of those that have been
// idle longest. A connection in use counts as idle while the server waits for its client, or once its request is slow.
// Pinned connections are never evicted for that. If requests take most of a full port, the client with the most gives
// way instead, also behind a trusted proxy. A client is a subnet with a recent valid key, or the other subnets of an
// allocation together.
//
// The processors are shared, too: TLS handshakes, long headers, long input and pipelined requests take turns by subnet,
// and on a crowded port all requests do.
package connlimit

import (
	"container/list"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

// Limits configures a Limiter.
type Limits struct {
	// Total is the maximum number of open connections. It must be at least 1. Limiter.SetTotal can lower it.
	Total int
	// PerSubnet is the maximum from one subnet (IPv4 /24, IPv6 /48). 0 means Total.
	PerSubnet int
	// Trusted reports whether an address, such as a load balancer's, is exempt from PerSubnet. Its connections are evicted
	// last, while the unpinned ones of all such addresses leave an eighth of Total. nil trusts no address.
	Trusted func(netip.Addr) bool
	// StalledWrite is how long a write may block before its connection counts as idle. 0 means forever.
	StalledWrite time.Duration
	// SlowRequest is how long a connection may be in use before it counts as idle, unless Conn.AllowLongUse is called.
	// Otherwise requests that wait in the server could take all connections. 0 means forever.
	SlowRequest time.Duration
	// MinAge protects a new connection from eviction, so that its client can authenticate however fast others connect.
	// Add waits meanwhile, so further connections need a Backlog. 0 means no protection.
	MinAge time.Duration
	// IdleBytes bounds what connections have received without being in use, such as unfinished headers. While the sum
	// exceeds IdleBytes times Total, each read evicts the oldest connection that has more than half of IdleBytes. Such a
	// connection loses the protection of Trusted. 0 means no limit.
	IdleBytes int64
	// TLS says that connections begin with a TLS handshake. Until one is in use or pinned, each read waits for a turn.
	TLS bool
	// PaceInput makes a connection that is in use or pinned wait for a turn after each 16 KiB that it reads. Input can
	// cost far more than its size suggests: a chunk may hold a single byte.
	PaceInput bool
	// BoundOutput limits the unsent output that the kernel holds for each connection, also after Close. It has an effect
	// only on Linux.
	BoundOutput bool
	// ReceiveBufferBytes is SO_RCVBUF of each connection, which Linux doubles. 0 lets the kernel enlarge the buffer of a
	// fast client, up to net.ipv4.tcp_rmem.
	ReceiveBufferBytes int
	// Buffers tracks the connections, and can evict any of them, even a pinned one. nil means no such limit.
	Buffers *socketbudget.Budget
	// Memory is charged an estimate of what the process holds for each connection, and can evict any of them, too. nil
	// means no such limit.
	Memory *socketbudget.HeapBudget
	// HasOwners says that a client authenticates its connection, and the server then calls Conn.SetOwner or Conn.Pin.
	HasOwners bool
	// Authenticated holds the subnets whose turns are shared by principal. A server that authenticates each request adds
	// to it. nil means a record of the Limiter's own, to which Conn.MarkAuthenticated adds.
	Authenticated *fairqueue.AuthenticatedSubnets
	// Yield is nil, except in tests that count turns or play a busy node; see fairqueue.Turns.Take.
	Yield func()
}

// Limiter holds the open connections of one port. It is safe for concurrent use.
type Limiter struct {
	limits   Limits
	started  time.Time
	evicted  atomic.Uint64
	rejected atomic.Uint64
	received atomic.Int64 // the sum of Conn.received
	open     atomic.Int64 // changed under mu
	total    atomic.Int64 // see Total

	longTurns, shortTurns *fairqueue.TurnPools
	penaltyTurns          *fairqueue.TurnPools
	abandoned             abandonedRequests
	forwardedSlots        *fairqueue.Semaphore // by the allocation of a proxy's client
	signingSlots          *fairqueue.Semaphore
	recentConnections     recentConnections

	mu          sync.Mutex
	all         list.List // the *Conn values that Limits.Trusted does not protect, longest idle first
	subnets     map[subnetKey]*list.List
	forwarded   forwardedRequests
	requests    int                // connections with isRequest
	allocations counts[netip.Addr] // connections by Conn.allocation
	proxies     counts[subnetKey]  // connections of the trusted subnets
	shares      portShares
}

type subnetKey struct {
	subnet  netip.Addr // invalid = not an IP address
	trusted bool
}

// New returns an empty Limiter.
func New(limits Limits) *Limiter {
	if limits.PerSubnet == 0 {
		limits.PerSubnet = limits.Total
	}
	if limits.Authenticated == nil {
		limits.Authenticated = fairqueue.NewAuthenticatedSubnets()
	}
	lim := &Limiter{
		limits: limits, started: time.Now(), subnets: map[subnetKey]*list.List{}, shares: portShares{total: limits.Total},
		longTurns:    newTurnPools(fairqueue.TurnsConfig{PerSlice: longTurnsPerSlice}),
		shortTurns:   newTurnPools(fairqueue.TurnsConfig{PerSlice: shortTurnsPerSlice, MaxCost: shortCost}),
		penaltyTurns: newTurnPools(fairqueue.TurnsConfig{PerSlice: penaltyTurnsPerSlice}),
		signingSlots: newSigningSlots(), forwardedSlots: newForwardedSlots(), forwarded: newForwardedRequests(),
	}
	lim.total.Store(int64(limits.Total))
	lim.abandoned.clientOf = func(subnet netip.Addr) string { return lim.clientOf(subnetKey{subnet: subnet}) }
	return lim
}

// Stats holds the current number of open connections, and counters since New.
type Stats struct {
	Open     int
	Evicted  uint64 // connections closed to admit new ones
	Rejected uint64 // new connections closed because all others were in use, for abandoned requests, or by a Backlog
}

// Stats returns the current statistics.
func (lim *Limiter) Stats() Stats {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	return Stats{Open: int(lim.open.Load()), Evicted: lim.evicted.Load(), Rejected: lim.rejected.Load()}
}

// WrapListener returns l with these limits. Its connections are of type *Conn.
func (lim *Limiter) WrapListener(l net.Listener) net.Listener { return listener{l, lim} }

type listener struct {
	net.Listener
	limiter *Limiter
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if conn := l.limiter.Add(raw); conn != nil {
			return conn, nil
		}
	}
}

// Conn is a connection that a Limiter tracks. It is idle until SetInUse(true).
type Conn struct {
	net.Conn
	limiter *Limiter
	key     atomic.Pointer[subnetKey] // changed under limiter.mu, while the connection is in no list
	flow    atomic.Pointer[string]    // of its turns
	owner   atomic.Pointer[string]    // nil until SetOwner
	added   time.Time
	ctx     context.Context // canceled when the connection closes
	cancel  context.CancelFunc
	memory  *socketbudget.Account // nil without Limits.Memory

	inUse, pinned atomic.Bool
	established   atomic.Bool // it has been in use or pinned
	hasRequests   atomic.Bool // BeginRequest has been called
	owesResponse  atomic.Bool // between BeginRequest and the next write
	expectsClient atomic.Bool // between ExpectClient and SetClient
	hasLostRecord atomic.Bool // a write with Limits.TLS has failed

	received  atomic.Int64 // bytes since the connection was last in use; see Limits.IdleBytes
	unpaced   atomic.Int64 // bytes since its last turn; see Limits.PaceInput
	stalledAt atomic.Int64 // when the current write counts as stalled, as a time.Duration since limiter.started; 0 = none
	slowAt    atomic.Int64 // likewise for the current use

	handshakeBytes atomic.Int64 // charged to memory until the connection is established

	header   atomic.Pointer[forwardedHeader] // nil unless a proxy's current header has taken a turn
	deadline readDeadline

	// Guarded by limiter.mu.
	inAll, inSubnet *list.Element // nil while the connection is pinned, and after its removal
	subnet          *list.List    // of inSubnet
	waits           int           // calls of BeginWait without EndWait
	allocation      netip.Addr    // see occupancy
	client          string        // Limiter.clientOf at its admission
	isRequest       bool          // see recountRequestLocked
	removed         bool

	once     sync.Once // of Close, which sets the following fields
	closeErr error
	unsent   atomic.Pointer[socket.Unsent] // nil unless the connection lingers
}

// admitRetryDelay is how often Add looks for room while it waits.
const admitRetryDelay = 2 * time.Millisecond

// Add starts tracking raw. If a limit is reached and no connection can be evicted, it closes raw and returns nil. It
// blocks for up to Limits.MinAge.
func (lim *Limiter) Add(raw net.Conn) *Conn {
	key := lim.subnetKeyOf(raw.RemoteAddr())
	if lim.isAbandonedByFlood(raw, key) {
		lim.abandoned.add(key.subnet)
		lim.reject(raw)
		return nil
	}
	c := &Conn{Conn: raw, limiter: lim}
	c.setKey(key)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if lim.limits.BoundOutput {
		socket.LimitUnsent(raw, maxUnsentBytes)
	}
	lim.limitReceiveBuffer(raw)
	if lim.limits.TLS {
		lim.recentConnections.add(key.subnet)
	}
	c.memory = lim.limits.Memory.Open(budgetedConn{c}) // before an eviction can close c
	victim, ok := lim.admit(c)
	for end := time.Now().Add(lim.limits.MinAge); !ok && time.Now().Before(end); {
		time.Sleep(min(admitRetryDelay, time.Until(end)))
		victim, ok = lim.admit(c)
	}
	lim.evict(victim)
	if !ok {
		c.memory.Close()
		lim.reject(raw)
		return nil
	}
	c.memory.Charge(connBytes)
	return c
}

// reject closes a connection that has not been admitted.
func (lim *Limiter) reject(raw net.Conn) {
	lim.rejected.Add(1)
	_ = raw.Close()
}

// evict closes a connection that has been removed to make room. It does nothing for nil.
func (lim *Limiter) evict(victim *Conn) {
	if victim != nil {
		lim.evicted.Add(1)
		victim.abort()
	}
}

func (c *Conn) setKey(key subnetKey) {
	c.key.Store(&key)
	c.flow.Store(new(key.flow()))
}

// isProxy reports whether c comes from an address that Limits.Trusted accepts.
func (c *Conn) isProxy() bool { return c.key.Load().trusted }

func (lim *Limiter) subnetKeyOf(remote net.Addr) subnetKey {
	address := addressOf(remote)
	if !address.IsValid() {
		return subnetKey{}
	}
	return subnetKey{clientnet.Subnet(address), lim.limits.Trusted != nil && lim.limits.Trusted(address)}
}

// addressOf returns an invalid address unless remote is that of a TCP connection.
func addressOf(remote net.Addr) netip.Addr {
	tcp, ok := remote.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return tcp.AddrPort().Addr().Unmap().WithZone("")
}

// admit registers c and returns the connection evicted for it, if any.
func (lim *Limiter) admit(c *Conn) (victim *Conn, ok bool) {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	return lim.admitLocked(c)
}

func (lim *Limiter) admitLocked(c *Conn) (victim *Conn, ok bool) {
	subnet := lim.subnets[*c.key.Load()]
	if subnet == nil {
		subnet = list.New()
	}
	switch {
	case !c.isProxy() && !lim.abandoned.admits(c.key.Load().subnet):
		return nil, false
	case !c.isProxy() && subnet.Len() >= lim.limits.PerSubnet:
		if victim = lim.chooseVictimLocked(subnet); victim == nil {
			return nil, false
		}
	case int(lim.open.Load()) >= lim.Total():
		if victim = lim.chooseVictimOnFullPortLocked(c, subnet); victim == nil {
			return nil, false
		}
	}
	if victim != nil {
		lim.removeLocked(victim)
	}
	lim.open.Add(1)
	c.client = lim.clientOf(*c.key.Load())
	lim.shares.clients.add(c.client, 1)
	lim.limits.Buffers.Add(budgetedConn{c})
	c.removed = false
	c.added = time.Now()
	lim.enlistLocked(c)
	return victim, true
}

// enlistLocked makes c the last candidate for eviction.
func (lim *Limiter) enlistLocked(c *Conn) {
	key := *c.key.Load()
	if lim.subnets[key] == nil {
		lim.subnets[key] = list.New()
	}
	c.subnet = lim.subnets[key]
	c.inSubnet = c.subnet.PushBack(c)
	if c.isProxy() {
		lim.proxies.add(key, 1)
	}
	lim.setAllocationLocked(c, clientnet.Allocation(key.subnet))
	lim.moveToBackLocked(c)
}

// moveToBackLocked makes c the last candidate for eviction, if it is one.
func (lim *Limiter) moveToBackLocked(c *Conn) {
	if c.inSubnet == nil {
		return
	}
	c.subnet.MoveToBack(c.inSubnet)
	if c.allocation.IsValid() { // its subnet may have a key by now
		lim.setAllocationLocked(c, lim.sharedAllocation(*c.key.Load()))
	}
	lim.recountRequestLocked(c)
	switch {
	case c.isProtectedLocked():
		lim.removeFromAllLocked(c)
	case c.inAll != nil:
		lim.all.MoveToBack(c.inAll)
	default:
		c.inAll = lim.all.PushBack(c)
	}
}

// isProtectedLocked reports whether c is a trusted proxy's, and no client of that proxy can be holding it.
func (c *Conn) isProtectedLocked() bool { return c.isProxy() && c.waits == 0 && !c.hasLargeInput() }

func (lim *Limiter) removeFromAllLocked(c *Conn) {
	if c.inAll != nil {
		lim.all.Remove(c.inAll)
		c.inAll = nil
	}
}

// delistLocked undoes enlistLocked.
func (lim *Limiter) delistLocked(c *Conn) {
	if c.inSubnet == nil {
		return
	}
	c.subnet.Remove(c.inSubnet)
	if c.isProxy() {
		lim.proxies.add(*c.key.Load(), -1)
	}
	if c.subnet.Len() == 0 {
		delete(lim.subnets, *c.key.Load())
	}
	c.inSubnet = nil
	lim.setAllocationLocked(c, netip.Addr{})
	lim.recountRequestLocked(c)
	lim.removeFromAllLocked(c)
}

func (lim *Limiter) removeLocked(c *Conn) {
	if c.removed {
		return
	}
	lim.delistLocked(c)
	lim.forwarded.remove(c)
	lim.limits.Buffers.Remove(budgetedConn{c})
	c.removed = true
	lim.open.Add(-1)
	lim.shares.clients.add(c.client, -1)
}

// SetInUse marks the connection as in use or idle.
func (c *Conn) SetInUse(inUse bool) {
	if limit := c.limiter.limits.SlowRequest; inUse && limit > 0 {
		c.slowAt.Store(int64(time.Since(c.limiter.started) + limit))
	}
	if c.inUse.Swap(inUse) == inUse {
		return
	}
	if inUse {
		c.establish()
	} else {
		c.endForwardedRequest()
	}
	c.moveToBack()
}

func (c *Conn) moveToBack() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.moveToBackLocked(c)
}

// AllowLongUse exempts the current use, such as a stream, from Limits.SlowRequest, and from the count of its
// client's requests behind a proxy. The caller must limit such uses.
func (c *Conn) AllowLongUse() {
	c.slowAt.Store(0)
	c.moveToBack()
	c.endForwardedRequest()
}

// Context returns a context that is canceled when the connection is closed or evicted.
func (c *Conn) Context() context.Context { return c.ctx }

// BeginWait makes the connection count as idle until EndWait, because the server waits for its client. It also loses
// the protection of Limits.Trusted, since a proxy may wait for a slow client of its own. Waits may overlap.
func (c *Conn) BeginWait() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.waits++
	if c.waits == 1 {
		c.limiter.moveToBackLocked(c)
	}
}

// EndWait undoes one BeginWait.
func (c *Conn) EndWait() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.waits--
	if c.isProtectedLocked() {
		c.limiter.removeFromAllLocked(c)
	}
}

// MarkAuthenticated records that the client has presented a valid key of the named principal. For some minutes, the TLS
// handshakes and the input of its subnet then do not wait behind those of unauthenticated clients.
func (c *Conn) MarkAuthenticated(principal string) {
	c.limiter.limits.Authenticated.Add(c.key.Load().subnet, fairqueue.Principal{Name: principal})
}

// SetOwner makes the connection count towards the share of owner in Limits.Buffers and Limits.Memory. It also calls
// MarkAuthenticated.
func (c *Conn) SetOwner(owner string) {
	c.MarkAuthenticated(owner)
	c.owner.Store(new("owner " + owner))
}

// Pin exempts the connection from Limits.PerSubnet, and from eviction except by Limits.Buffers and Limits.Memory. The
// caller must limit pinned connections itself, to fewer than Limits.Total. The connection shares its turns with the
// others of owner, instead of its subnet's. Pin also calls SetOwner.
func (c *Conn) Pin(owner string) {
	c.SetOwner(owner)
	c.flow.Store(c.owner.Load())
	c.pinned.Store(true)
	c.establish()
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.delistLocked(c)
	c.limiter.shares.recordOwner(c.client, owner)
}

// Unpin undoes Pin. The connection keeps its owner.
func (c *Conn) Unpin() {
	c.flow.Store(new(c.key.Load().flow()))
	c.pinned.Store(false)
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if c.inSubnet == nil && !c.removed {
		c.limiter.enlistLocked(c)
	}
}

var errLostRecord = errors.New("an earlier TLS record was not written")

// Write implements net.Conn. With Limits.TLS, its first error is final: crypto/tls would otherwise send close_notify
// after the lost record, wait up to 5 s for that, and the client would report a bad record MAC.
func (c *Conn) Write(p []byte) (int, error) {
	if c.hasLostRecord.Load() {
		return 0, errLostRecord
	}
	c.awaitTurnForRejectedHeader()
	if limit := c.limiter.limits.StalledWrite; limit > 0 {
		c.stalledAt.Store(int64(time.Since(c.limiter.started) + limit))
		defer c.stalledAt.Store(0)
	}
	beginsResponse := c.owesResponse.Swap(false)
	c.memory.Charge(writeBytes)
	n, err := c.Conn.Write(p)
	c.memory.Charge(-writeBytes)
	if err != nil && c.limiter.limits.TLS {
		c.hasLostRecord.Store(true)
	}
	if beginsResponse && c.hasClientLeft(err) {
		c.countAbandoned()
	}
	return n, err
}

// hasPassed reports whether a time in the format of Conn.stalledAt is set, and not after now.
func (lim *Limiter) hasPassed(at *atomic.Int64, now time.Time) bool {
	sinceStart := time.Duration(at.Load())
	return sinceStart != 0 && sinceStart <= now.Sub(lim.started)
}
