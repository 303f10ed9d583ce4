// Package connlimit keeps one client from taking all connections of a port.
//
// A connection is either in use or waits for its client. When a limit is reached, a new connection takes the place of
// the one that has waited longest. Connections in use are never closed for others.
package connlimit

import (
	"container/list"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/session"
)

// Limits of a Set.
type Limits struct {
	// Total is how many connections are open at once. At least 1.
	Total int
	// PerSite is how many of them may come from one site (session.Site: IPv4 /24, IPv6 /48). 0 = Total.
	PerSite int
	// Trusted reports whether an address has no limit of its own, such as a load balancer's. nil = none has.
	// Connections of others are closed before its connections are.
	Trusted func(netip.Addr) bool
}

// Set is the open connections of one port. Its methods are safe for concurrent use.
type Set struct {
	limits  Limits
	closed  atomic.Uint64
	refused atomic.Uint64

	mu    sync.Mutex
	open  int
	all   list.List // of *Conn, without those of trusted addresses; the one that has waited longest is first
	sites map[siteKey]*list.List
}

type siteKey struct {
	site    netip.Addr // invalid = not an IP address
	trusted bool
}

// New makes an empty Set.
func New(limits Limits) *Set {
	if limits.PerSite == 0 {
		limits.PerSite = limits.Total
	}
	return &Set{limits: limits, sites: map[siteKey]*list.List{}}
}

// Stats count since the Set was made, except Open.
type Stats struct {
	Open    int
	Closed  uint64 // connections that waited and were closed for new ones
	Refused uint64 // new connections that were closed, because all others were in use
}

// Stats returns the numbers of this moment.
func (s *Set) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{Open: s.open, Closed: s.closed.Load(), Refused: s.refused.Load()}
}

// Listener returns l with these limits. Its connections are of type *Conn.
func (s *Set) Listener(l net.Listener) net.Listener { return listener{l, s} }

type listener struct {
	net.Listener
	set *Set
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if conn := l.set.Add(raw); conn != nil {
			return conn, nil
		}
	}
}

// Conn is a connection of a Set. It waits for its client until SetInUse says something else.
type Conn struct {
	net.Conn
	set   *Set
	key   siteKey
	inUse atomic.Bool

	inAll, inSite *list.Element // guarded by set.mu; inSite is nil when the connection has left the Set

	once     sync.Once
	closeErr error
}

// Add takes raw into the Set. It closes raw and returns nil when all connections that could make room are in use.
func (s *Set) Add(raw net.Conn) *Conn {
	c := &Conn{Conn: raw, set: s, key: s.keyOf(raw.RemoteAddr())}
	longest, ok := s.enter(c)
	if longest != nil {
		s.closed.Add(1)
		_ = longest.close()
	}
	if !ok {
		s.refused.Add(1)
		_ = raw.Close()
		return nil
	}
	return c
}

func (s *Set) keyOf(remote net.Addr) siteKey {
	tcp, ok := remote.(*net.TCPAddr)
	if !ok {
		return siteKey{}
	}
	address := tcp.AddrPort().Addr().Unmap().WithZone("")
	return siteKey{session.Site(address), s.limits.Trusted != nil && s.limits.Trusted(address)}
}

// enter gives c a place, and returns the connection that has lost its own for it.
func (s *Set) enter(c *Conn) (longest *Conn, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	site := s.sites[c.key]
	if site == nil {
		site = list.New()
	}
	switch {
	case !c.key.trusted && site.Len() >= s.limits.PerSite:
		if longest = firstWaiting(site); longest == nil {
			return nil, false
		}
	case s.open >= s.limits.Total:
		if longest = firstWaiting(&s.all); longest == nil {
			longest = firstWaiting(site)
		}
		if longest == nil {
			return nil, false
		}
	}
	if longest != nil {
		s.leaveLocked(longest)
	}
	s.sites[c.key] = site // again, should it have been empty for a moment
	s.open++
	c.inSite = site.PushBack(c)
	if !c.key.trusted {
		c.inAll = s.all.PushBack(c)
	}
	return longest, true
}

// firstWaiting is nil when all are in use.
func firstWaiting(conns *list.List) *Conn {
	for e := conns.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*Conn); !c.inUse.Load() {
			return c
		}
	}
	return nil
}

func (s *Set) leaveLocked(c *Conn) {
	if c.inSite == nil {
		return
	}
	site := s.sites[c.key]
	site.Remove(c.inSite)
	if site.Len() == 0 {
		delete(s.sites, c.key)
	}
	if c.inAll != nil {
		s.all.Remove(c.inAll)
	}
	c.inSite, c.inAll = nil, nil
	s.open--
}

// SetInUse says whether the connection is in use from now on, or waits for its client.
func (c *Conn) SetInUse(inUse bool) {
	if c.inUse.Swap(inUse) == inUse || inUse {
		return
	}
	s := c.set
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.inSite == nil {
		return
	}
	s.sites[c.key].MoveToBack(c.inSite)
	if c.inAll != nil {
		s.all.MoveToBack(c.inAll)
	}
}

// Close implements net.Conn. Later calls return what the first one did.
func (c *Conn) Close() error {
	c.set.mu.Lock()
	c.set.leaveLocked(c)
	c.set.mu.Unlock()
	return c.close()
}

func (c *Conn) close() error {
	c.once.Do(func() { c.closeErr = c.Conn.Close() })
	return c.closeErr
}
