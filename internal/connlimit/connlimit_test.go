package connlimit_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// fakeConn is a connection from an address that remembers whether it was closed.
type fakeConn struct {
	net.Conn
	from   string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.from), 1))
}

func (c *fakeConn) Close() error { c.closed = true; return nil }

// port is a Limiter with the connections that were made to it.
type port struct {
	t     *testing.T
	set   *connlimit.Limiter
	conns map[string]*fakeConn
}

func (p port) connect(name, from string) *connlimit.Conn {
	p.conns[name] = &fakeConn{from: from}
	return p.set.Add(p.conns[name])
}

func (p port) wantClosed(names ...string) {
	p.t.Helper()
	for name, c := range p.conns {
		want := false
		for _, n := range names {
			want = want || n == name
		}
		if c.closed != want {
			p.t.Errorf("connection %s is closed: %v, want %v", name, c.closed, want)
		}
	}
}

func newPort(t *testing.T, limits connlimit.Limits) port {
	return port{t, connlimit.New(limits), map[string]*fakeConn{}}
}

func TestSet_EvictsLongestIdleOfSubnet(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 10, PerSubnet: 3})
	p.connect("other", "198.51.100.1")
	first := p.connect("first", "192.0.2.1")
	p.connect("second", "192.0.2.2")
	p.connect("third", "192.0.2.3").SetInUse(true)
	first.SetInUse(true)
	first.SetInUse(false)
	p.connect("fourth", "192.0.2.4")
	p.wantClosed("second")
	p.connect("fifth", "192.0.2.4")
	p.wantClosed("second", "first")
	if got := p.set.Stats(); got != (connlimit.Stats{Open: 4, Evicted: 2}) {
		t.Errorf("got %+v, want 4 open and 2 closed", got)
	}
}

func TestSet_KeepsConnectionsInUse(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 3, PerSubnet: 2})
	one, two := p.connect("one", "2001:db8::1"), p.connect("two", "2001:db8:0:1::1")
	one.SetInUse(true)
	two.SetInUse(true)
	if p.connect("three", "2001:db8:0:2::1") != nil {
		t.Error("a site has more connections than it may")
	}
	p.connect("other", "2001:db8:1::1").SetInUse(true)
	if p.connect("last", "2001:db8:2::1") != nil {
		t.Error("there are more connections than there may be")
	}
	p.wantClosed("three", "last")
	_ = one.Close()
	if p.connect("next", "2001:db8::1") == nil {
		t.Error("the place of a closed connection is not free")
	}
	if got := p.set.Stats(); got != (connlimit.Stats{Open: 3, Rejected: 2}) {
		t.Errorf("got %+v, want 3 open and 2 rejected", got)
	}
}

func TestSet_TrustedAddressesHaveNoSubnetLimit(t *testing.T) {
	t.Parallel()
	proxy := netip.MustParseAddr("192.0.2.1")
	p := newPort(t, connlimit.Limits{Total: 4, PerSubnet: 1, Trusted: func(a netip.Addr) bool { return a == proxy }})
	p.connect("proxy 1", "192.0.2.1")
	p.connect("proxy 2", "::ffff:192.0.2.1")
	p.connect("neighbour", "192.0.2.2")
	p.connect("untrusted", "198.51.100.1")
	p.wantClosed()
	p.connect("proxy 3", "192.0.2.1") // evicts untrusted connections first
	p.connect("proxy 4", "192.0.2.1")
	p.wantClosed("neighbour", "untrusted")
	p.connect("proxy 5", "192.0.2.1")
	p.wantClosed("neighbour", "untrusted", "proxy 1")
}

func TestSet_EvictsProxyThatWaitsForItsClient(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 2, Trusted: func(a netip.Addr) bool { return a.IsPrivate() }})
	served, waiting := p.connect("served", "10.0.0.1"), p.connect("waiting", "10.0.0.1")
	for _, c := range []*connlimit.Conn{served, waiting} {
		c.SetInUse(true)
		c.BeginWait()
	}
	served.EndWait()
	p.connect("probe", "192.0.2.1").SetInUse(true)
	p.connect("other proxy", "10.9.0.1")
	p.wantClosed("waiting", "other proxy")
}

func TestSet_EvictsStalledWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t, connlimit.Limits{Total: 1, StalledWrite: time.Second})
		server, _ := net.Pipe()
		stalled := p.set.Add(server)
		stalled.SetInUse(true)
		go func() { _, _ = stalled.Write([]byte("unread")) }()
		synctest.Wait()
		p.connect("early", "192.0.2.1")
		time.Sleep(time.Second)
		p.connect("late", "192.0.2.1")
		p.wantClosed("early")
	})
}

// While others connect as fast as they can, a connection stays open long enough for its client to authenticate.
func TestSet_SparesNewConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t, connlimit.Limits{Total: 2, MinAge: time.Second})
		p.connect("quick", "192.0.2.1")
		slow := p.connect("slow", "192.0.2.1")
		began := time.Now()
		go func() {
			time.Sleep(time.Second / 2)
			slow.Pin("shop")
		}()
		if p.connect("third", "192.0.2.1") == nil || time.Since(began) != time.Second {
			t.Errorf("the third connection waited %v, want admission after 1s", time.Since(began))
		}
		p.wantClosed("quick")
	})
}

func (c *fakeConn) Read(p []byte) (int, error) { return len(p), nil }

func TestSet_BoundsBytesOfIdleConnections(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 10, IdleBytes: 100})
	receive := func(name string, bytes int) *connlimit.Conn {
		c := p.connect(name, "192.0.2.1")
		if _, err := c.Read(make([]byte, bytes)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	receive("small", 50)
	receive("average", 100)
	receive("complete", 800).SetInUse(true)
	receive("closed", 800).Close()
	receive("old", 400)
	receive("new", 400)
	p.wantClosed("closed")
	receive("newest", 400)
	p.wantClosed("closed", "average")
	receive("last", 400)
	p.wantClosed("closed", "average", "old")
}

func TestSet_EvictsSlowRequestButNoStream(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t, connlimit.Limits{Total: 2, SlowRequest: time.Second})
		stream, slow := p.connect("stream", "192.0.2.1"), p.connect("slow", "192.0.2.1")
		stream.SetInUse(true)
		stream.AllowLongUse()
		slow.SetInUse(true)
		p.connect("early", "192.0.2.1")
		time.Sleep(time.Second)
		p.connect("late", "192.0.2.1")
		p.wantClosed("early", "slow")
		if slow.Context().Err() == nil {
			t.Error("the context of the evicted connection is not canceled")
		}
	})
}

func TestSet_FloodDisplacesItsOwnConnectionsFirst(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 64})
	p.connect("idle", "198.51.100.1")
	for range 1000 {
		p.connect("flood", "192.0.2.1")
	}
	p.wantClosed()
}

func TestSet_FloodFromManySubnetsSparesActiveClient(t *testing.T) {
	t.Parallel()
	var p port
	flood := func(n int) { p.set.Add(&fakeConn{from: fmt.Sprintf("10.0.%d.1", n)}) }
	p = newPort(t, connlimit.Limits{Total: 64, Yield: func() { flood(62) }})
	waiting := p.connect("waits for its turn", "198.51.100.1")
	flood(0)
	p.connect("second of its subnet", "198.51.100.1")
	for n := 1; n < 62; n++ {
		flood(n)
	}
	_ = read(waiting, 4096)
	p.wantClosed()
}
