package connlimit_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const proxyAddress = "10.0.0.1"

func newProxyPort(t *testing.T, total int) port {
	return newPort(t, connlimit.Limits{Total: total, Trusted: netip.Addr.IsPrivate})
}

// beginRequests opens the proxy's connections "name 0" to "name n-1", each with a request of client in progress.
func (p port) beginRequests(name, client string, n int) (conns []*connlimit.Conn) {
	p.t.Helper()
	for i := range n {
		c := p.connect(fmt.Sprint(name, " ", i), proxyAddress)
		if c == nil {
			p.t.Fatalf("connection %d of %s was rejected", i, name)
		}
		c.BeginRequest()
		c.AwaitClientTurn(c.Context(), func() netip.Addr { return netip.MustParseAddr(client) })
		conns = append(conns, c)
	}
	return conns
}

func TestProxy_ClientThatFillsPortDisplacesItsOwnRequests(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 103)
	p.connect("direct", "192.0.2.1")
	p.connect("idle", proxyAddress)
	p.beginRequests("slow login", "192.0.2.2", 1)[0].BeginWait()
	p.beginRequests("office", "203.0.113.1", 40)
	p.beginRequests("flood", "198.51.100.1", 62)
	p.beginRequests("new login", "192.0.2.3", 1)
	p.wantClosed("flood 0", "flood 1", "flood 2")
}

func TestProxy_SubnetsWithoutKeyCountAsTheirAllocation(t *testing.T) {
	t.Parallel()
	keys := fairqueue.NewAuthenticatedSubnets()
	p := newPort(t, connlimit.Limits{Total: 100, Trusted: netip.Addr.IsPrivate, Authenticated: keys})
	p.beginRequests("service before its login", "198.51.200.1", 39)
	keys.Add(clientnet.Subnet(netip.MustParseAddr("198.51.200.1")), fairqueue.Principal{Name: "shop"})
	p.beginRequests("service", "198.51.200.1", 1)
	p.beginRequests("neighbor", "198.51.201.1", 1)
	for i := range 19 {
		p.beginRequests(fmt.Sprint("flood ", i), fmt.Sprintf("198.51.%d.1", i), 2)
	}
	p.beginRequests("largest of flood", "198.51.100.1", 21)
	p.beginRequests("login", "192.0.2.1", 2)
	p.wantClosed("largest of flood 0", "largest of flood 1")
}

func TestProxy_FinishedRequestsDoNotCountAsTheirAllocations(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 80)
	p.beginRequests("neighbor", "198.51.201.1", 1)
	for _, c := range p.beginRequests("earlier flood", "198.51.100.1", 39) {
		c.SetInUse(false)
	}
	p.beginRequests("flood", "203.0.113.1", 35)
	p.beginRequests("login", "192.0.2.1", 6)
	p.wantClosed("flood 0")
}

func TestProxy_KeepsRequestsWhileOtherConnectionsTakeHalfOfPort(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 100)
	p.beginRequests("application", "203.0.113.1", 50)
	for i := range 51 {
		p.connect(fmt.Sprint("flood ", i), fmt.Sprintf("198.51.%d.1", i))
	}
	p.wantClosed("flood 0")
}

func TestProxy_KeepsRequestsOfSmallSubnets(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 33)
	p.beginRequests("office", "203.0.113.1", 32)
	p.connect("idle", proxyAddress)
	p.connect("new", proxyAddress)
	p.wantClosed("idle")
}

func TestProxy_FinishedRequestsAndStreamsDoNotCountAsTheirClients(t *testing.T) {
	t.Parallel()
	finish := func(c *connlimit.Conn) { c.SetInUse(false) }
	for _, end := range []func(*connlimit.Conn){finish, (*connlimit.Conn).AllowLongUse} {
		p := newProxyPort(t, 50)
		for _, c := range p.beginRequests("application", "203.0.113.1", 40) {
			end(c)
		}
		for i := range 10 {
			p.connect(fmt.Sprint("direct ", i), "192.0.2.1")
		}
		p.connect("new", proxyAddress)
		p.wantClosed("direct 0")
	}
}

func TestProxy_LeavesEighthOfPortToDirectClients(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 16)
	p.connect("other proxy", "10.0.1.1")
	for i := range 14 {
		p.connect(fmt.Sprint("pool ", i), proxyAddress)
	}
	p.connect("waiting", proxyAddress).BeginWait()
	p.connect("probe", "192.0.2.1")
	p.connect("service", "192.0.2.2")
	p.connect("new", proxyAddress)
	p.wantClosed("waiting", "pool 0", "pool 1")
}

func TestProxy_KeepsItsShareBesideDirectFlood(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 16)
	for i := range 14 {
		p.connect(fmt.Sprint("pool ", i), proxyAddress)
	}
	for i := range 4 {
		p.connect(fmt.Sprint("flood ", i), "198.51.100.1")
	}
	p.wantClosed("flood 0", "flood 1")
}

func TestProxy_ReplacesItsIdleConnectionBesideBusyProxy(t *testing.T) {
	t.Parallel()
	p := newProxyPort(t, 16)
	p.connect("probe", "192.0.2.1")
	p.beginRequests("busy proxy", "203.0.113.1", 14)
	p.connect("idle", "10.0.1.1")
	p.connect("new", "10.0.1.1")
	p.wantClosed("idle")
}
