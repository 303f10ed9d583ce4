// Package connlimit keeps one client from taking all connections of a port.
//
// A connection is either in use or idle. When a limit is reached, a new connection evicts the one that has been idle
// longest. A connection in use counts as idle while the server waits for its client. Pinned connections are never
// evicted.
package connlimit

import (
	"container/list"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// Limits configures a Limiter.
type Limits struct {
	// Total is the maximum number of open connections. It must be at least 1.
	Total int
	// PerSubnet is the maximum from one subnet (IPv4 /24, IPv6 /48). 0 means Total.
	PerSubnet int
	// Trusted reports whether an address, such as a load balancer's, is exempt from PerSubnet. Its connections are evicted
	// last. nil trusts no address.
	Trusted func(netip.Addr) bool
	// StalledWrite is how long a write may block before its connection counts as idle. 0 means forever.
	StalledWrite time.Duration
	// MinAge protects a new connection from eviction, so that its client can authenticate however fast others connect.
	// Add waits meanwhile, and further connections stay in the listen backlog. 0 means no protection.
	MinAge time.Duration
	// IdleBytes bounds what connections have received without being in use, such as unfinished headers. While the sum
	// exceeds IdleBytes times Total, each read evicts the oldest untrusted connection that has more than IdleBytes.
	// 0 means no limit.
	IdleBytes int64
}

// Limiter holds the open connections of one port. It is safe for concurrent use.
type Limiter struct {
	limits   Limits
	started  time.Time
	evicted  atomic.Uint64
	rejected atomic.Uint64
	received atomic.Int64 // the sum of Conn.received

	mu      sync.Mutex
	open    int
	all     list.List // the *Conn values that are untrusted or wait for their client, longest idle first
	subnets map[subnetKey]*list.List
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
	return &Limiter{limits: limits, started: time.Now(), subnets: map[subnetKey]*list.List{}}
}

// Stats holds the current number of open connections, and counters since New.
type Stats struct {
	Open     int
	Evicted  uint64 // idle connections closed to admit new ones
	Rejected uint64 // new connections closed because all others were in use
}

// Stats returns the current statistics.
func (lim *Limiter) Stats() Stats {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	return Stats{Open: lim.open, Evicted: lim.evicted.Load(), Rejected: lim.rejected.Load()}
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
	key     subnetKey
	added   time.Time
	inUse   atomic.Bool

	closed    atomic.Bool
	received  atomic.Int64 // bytes since the connection was last in use; see Limits.IdleBytes
	stalledAt atomic.Int64 // when the current write counts as stalled, as a time.Duration since limiter.started; 0 = none

	// Guarded by limiter.mu.
	inAll, inSubnet *list.Element // nil while the connection is pinned, and after its removal
	waits           int           // calls of BeginWait without EndWait
	removed         bool

	once     sync.Once
	closeErr error
}

// admitRetryDelay is how often Add looks for room while it waits.
const admitRetryDelay = 2 * time.Millisecond

// Add starts tracking raw. If a limit is reached and no connection can be evicted, it closes raw and returns nil. It
// blocks for up to Limits.MinAge.
func (lim *Limiter) Add(raw net.Conn) *Conn {
	c := &Conn{Conn: raw, limiter: lim, key: lim.subnetKeyOf(raw.RemoteAddr())}
	victim, ok := lim.admit(c)
	for end := time.Now().Add(lim.limits.MinAge); !ok && time.Now().Before(end); {
		time.Sleep(min(admitRetryDelay, time.Until(end)))
		victim, ok = lim.admit(c)
	}
	if victim != nil {
		lim.evicted.Add(1)
		_ = victim.close()
	}
	if !ok {
		lim.rejected.Add(1)
		_ = raw.Close()
		return nil
	}
	return c
}

func (lim *Limiter) subnetKeyOf(remote net.Addr) subnetKey {
	tcp, ok := remote.(*net.TCPAddr)
	if !ok {
		return subnetKey{}
	}
	address := tcp.AddrPort().Addr().Unmap().WithZone("")
	return subnetKey{clientnet.Subnet(address), lim.limits.Trusted != nil && lim.limits.Trusted(address)}
}

// admit registers c and returns the connection evicted for it, if any.
func (lim *Limiter) admit(c *Conn) (victim *Conn, ok bool) {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	subnet := lim.subnets[c.key]
	if subnet == nil {
		subnet = list.New()
	}
	switch {
	case !c.key.trusted && subnet.Len() >= lim.limits.PerSubnet:
		if victim = oldestIdle(subnet); victim == nil {
			return nil, false
		}
	case lim.open >= lim.limits.Total:
		if victim = oldestIdle(&lim.all); victim == nil {
			victim = oldestIdle(subnet)
		}
		if victim == nil {
			return nil, false
		}
	}
	if victim != nil {
		lim.removeLocked(victim)
	}
	lim.open++
	c.added = time.Now()
	lim.enlistLocked(c)
	return victim, true
}

// oldestIdle returns the longest-idle connection, or nil if all are in use or new. The caller holds the limiter's lock.
func oldestIdle(conns *list.List) *Conn {
	for e := conns.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*Conn); c.isEvictableLocked() {
			return c
		}
	}
	return nil
}

func (c *Conn) isEvictableLocked() bool {
	idle := !c.inUse.Load() || c.waits > 0 || c.isWriteStalled()
	return idle && time.Since(c.added) >= c.limiter.limits.MinAge
}

// enlistLocked makes c the last candidate for eviction.
func (lim *Limiter) enlistLocked(c *Conn) {
	if lim.subnets[c.key] == nil {
		lim.subnets[c.key] = list.New()
	}
	c.inSubnet = lim.subnets[c.key].PushBack(c)
	lim.moveToBackLocked(c)
}

// moveToBackLocked makes c the last candidate for eviction, if it is one.
func (lim *Limiter) moveToBackLocked(c *Conn) {
	if c.inSubnet == nil {
		return
	}
	lim.subnets[c.key].MoveToBack(c.inSubnet)
	switch {
	case c.inAll != nil:
		lim.all.MoveToBack(c.inAll)
	case !c.key.trusted || c.waits > 0:
		c.inAll = lim.all.PushBack(c)
	}
}

// delistLocked undoes enlistLocked.
func (lim *Limiter) delistLocked(c *Conn) {
	if c.inSubnet == nil {
		return
	}
	subnet := lim.subnets[c.key]
	subnet.Remove(c.inSubnet)
	if subnet.Len() == 0 {
		delete(lim.subnets, c.key)
	}
	if c.inAll != nil {
		lim.all.Remove(c.inAll)
	}
	c.inSubnet, c.inAll = nil, nil
}

func (lim *Limiter) removeLocked(c *Conn) {
	if c.removed {
		return
	}
	lim.delistLocked(c)
	c.removed = true
	lim.open--
}

// SetInUse marks the connection as in use or idle.
func (c *Conn) SetInUse(inUse bool) {
	if c.inUse.Swap(inUse) == inUse {
		return
	}
	if inUse {
		c.forgetReceived()
		return
	}
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.moveToBackLocked(c)
}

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
	if c.waits == 0 && c.key.trusted && c.inAll != nil {
		c.limiter.all.Remove(c.inAll)
		c.inAll = nil
	}
}

// Pin exempts the connection from eviction and from Limits.PerSubnet. The caller must limit pinned connections itself,
// to fewer than Limits.Total.
func (c *Conn) Pin() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.delistLocked(c)
}

// Unpin undoes Pin.
func (c *Conn) Unpin() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if c.inSubnet == nil && !c.removed {
		c.limiter.enlistLocked(c)
	}
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	if limit := c.limiter.limits.StalledWrite; limit > 0 {
		c.stalledAt.Store(int64(time.Since(c.limiter.started) + limit))
		defer c.stalledAt.Store(0)
	}
	return c.Conn.Write(p)
}

func (c *Conn) isWriteStalled() bool {
	at := time.Duration(c.stalledAt.Load())
	return at != 0 && at <= time.Since(c.limiter.started)
}

// Close implements net.Conn. Later calls return the result of the first.
func (c *Conn) Close() error {
	c.limiter.mu.Lock()
	c.limiter.removeLocked(c)
	c.limiter.mu.Unlock()
	return c.close()
}

func (c *Conn) close() error {
	c.closed.Store(true)
	c.forgetReceived()
	c.once.Do(func() { c.closeErr = c.Conn.Close() })
	return c.closeErr
}
