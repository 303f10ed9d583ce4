package connlimit_test

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

const loadBalancer = "192.0.2.1"

func isLoadBalancer(a netip.Addr) bool { return a.String() == loadBalancer }

// relay connects from the load balancer, and reads a PROXY protocol header that names client.
func (p port) relay(name, client string) (*connlimit.Conn, error) {
	c := p.connect(name, loadBalancer)
	c.ExpectClient()
	if err := read(c, 256); err != nil {
		return nil, err
	}
	return c, c.SetClient(&net.TCPAddr{IP: net.ParseIP(client)})
}

func (p port) mustRelay(name, client string) *connlimit.Conn {
	p.t.Helper()
	c, err := p.relay(name, client)
	if err != nil {
		p.t.Fatalf("connection %s: %v", name, err)
	}
	return c
}

func TestSetClient_AppliesLimitOfClientsSubnet(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 10, PerSubnet: 2, Trusted: isLoadBalancer})
	p.mustRelay("other", "198.51.100.1")
	p.mustRelay("first", "203.0.113.1")
	p.connect("direct", "203.0.113.2").SetInUse(true)
	p.mustRelay("third", "203.0.113.3").SetInUse(true)
	p.wantClosed("first")
	if _, err := p.relay("fourth", "203.0.113.4"); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a subnet whose connections are all in use: got %v, want net.ErrClosed", err)
	}
	p.wantClosed("first", "fourth")
	if got, want := p.set.Stats(), (connlimit.Stats{Open: 3, Evicted: 1, Rejected: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSetClient_ProtectsOnlyTrustedClients(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 2, Trusted: isLoadBalancer})
	p.mustRelay("health check", loadBalancer)
	p.mustRelay("first", "203.0.113.1")
	p.mustRelay("second", "203.0.113.1")
	p.wantClosed("first")
}

func TestSetClient_KeepsEvictedConnectionClosed(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 1, Trusted: isLoadBalancer})
	evicted := p.connect("evicted", loadBalancer)
	evicted.ExpectClient()
	p.mustRelay("new", "203.0.113.1")
	if err := evicted.SetClient(&net.TCPAddr{IP: net.ParseIP("198.51.100.1")}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want net.ErrClosed", err)
	}
	p.wantClosed("evicted")
	if got := p.set.Stats().Open; got != 1 {
		t.Errorf("got %d open connections, want 1", got)
	}
}

// The read of the header can include a whole ClientHello.
func TestSetClient_TakesTurnOfFirstRead(t *testing.T) {
	t.Parallel()
	turns := 0
	p := newPort(t, connlimit.Limits{Total: 1, Trusted: isLoadBalancer, TLS: true, Yield: func() { turns++ }})
	c := p.connect("client", loadBalancer)
	c.ExpectClient()
	if err := read(c, 256); err != nil || turns != 0 {
		t.Errorf("reading the header: got %d turns and %v, want none", turns, err)
	}
	if err := c.SetClient(&net.TCPAddr{IP: net.ParseIP("203.0.113.1")}); err != nil || turns != 1 {
		t.Errorf("SetClient: got %d turns and %v, want 1", turns, err)
	}
	if err := read(c, 256); err != nil || turns != 2 {
		t.Errorf("a further read: got %d turns and %v, want 2", turns, err)
	}
}
