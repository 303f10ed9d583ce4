// Package connlimit keeps one client from taking all connections of a port.
//
// A connection is either in use or idle. When a limit is reached, a new connection evicts the one that has been idle
// longest. Connections in use are never evicted.
package connlimit

import (
	"container/list"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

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
}

// Limiter holds the open connections of one port. It is safe for concurrent use.
type Limiter struct {
	limits   Limits
	evicted  atomic.Uint64
	rejected atomic.Uint64

	mu      sync.Mutex
	open    int
	all     list.List // the *Conn values from untrusted addresses, longest idle first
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
	return &Limiter{limits: limits, subnets: map[subnetKey]*list.List{}}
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
	inUse   atomic.Bool

	inAll, inSubnet *list.Element // guarded by set.mu; inSubnet is nil after removal from the Limiter

	once     sync.Once
	closeErr error
}

// Add starts tracking raw. If a limit is reached and no connection can be evicted, it closes raw and returns nil.
func (lim *Limiter) Add(raw net.Conn) *Conn {
	c := &Conn{Conn: raw, limiter: lim, key: lim.subnetKeyOf(raw.RemoteAddr())}
	victim, ok := lim.admit(c)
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
	lim.subnets[c.key] = subnet // the eviction may have deleted the empty list
	lim.open++
	c.inSubnet = subnet.PushBack(c)
	if !c.key.trusted {
		c.inAll = lim.all.PushBack(c)
	}
	return victim, true
}

// oldestIdle returns the longest-idle connection, or nil if all are in use.
func oldestIdle(conns *list.List) *Conn {
	for e := conns.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*Conn); !c.inUse.Load() {
			return c
		}
	}
	return nil
}

func (lim *Limiter) removeLocked(c *Conn) {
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
	lim.open--
}

// SetInUse marks the connection as in use or idle.
func (c *Conn) SetInUse(inUse bool) {
	if c.inUse.Swap(inUse) == inUse || inUse {
		return
	}
	s := c.limiter
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.inSubnet == nil {
		return
	}
	s.subnets[c.key].MoveToBack(c.inSubnet)
	if c.inAll != nil {
		s.all.MoveToBack(c.inAll)
	}
}

// Close implements net.Conn. Later calls return the result of the first.
func (c *Conn) Close() error {
	c.limiter.mu.Lock()
	c.limiter.removeLocked(c)
	c.limiter.mu.Unlock()
	return c.close()
}

func (c *Conn) close() error {
	c.once.Do(func() { c.closeErr = c.Conn.Close() })
	return c.closeErr
}
