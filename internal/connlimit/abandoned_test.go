package connlimit_test

import (
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const floodAddress, floodRequests = "192.0.2.1", 300

// leave plays a client that disconnects during its request.
func leave(c *connlimit.Conn) {
	c.Conn = failingConn{c.Conn, io.EOF}
	_ = read(c, 1)
}

func leaveAfterResponse(c *connlimit.Conn) {
	_, _ = c.Write([]byte("response"))
	leave(c)
}

// sendRequests sends each request on a new connection.
func (p port) sendRequests(from string, n int, end func(*connlimit.Conn)) {
	for range n {
		c := p.connect("client", from)
		_ = read(c, 100)
		c.BeginRequest()
		end(c)
		_ = c.Close()
	}
}

func TestAbandonedRequests_PenalizeOnlySubnetOfFlood(t *testing.T) {
	t.Parallel()
	const office, proxy = "198.51.100.1", "203.0.113.1"
	for name, test := range map[string]struct {
		from, next string
		requests   int
		end        func(*connlimit.Conn)
		pause      time.Duration
		wantTurns  int
	}{
		"flood":                    {floodAddress, floodAddress, floodRequests, leave, 0, 1},
		"subnet that abandons few": {floodAddress, office, floodRequests, leave, 0, 0},
		"after the flood":          {floodAddress, floodAddress, floodRequests, leave, 4 * time.Second, 0},
		"some timeouts":            {floodAddress, floodAddress, 100, leave, 0, 0},
		"connection per request":   {floodAddress, floodAddress, floodRequests, leaveAfterResponse, 0, 0},
		"trusted proxy":            {proxy, proxy, floodRequests, leave, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			turns := 0
			p := newPort(t, connlimit.Limits{
				Total: 1000, Yield: func() { turns++ }, Trusted: func(a netip.Addr) bool { return a.String() == proxy },
			})
			p.sendRequests(office, 3, leave)
			p.sendRequests(test.from, test.requests, test.end)
			time.Sleep(test.pause)
			turns = 0
			_ = read(p.connect("next", test.next), 100)
			if turns != test.wantTurns {
				t.Errorf("%s: the next connection took %d turns, want %d", name, turns, test.wantTurns)
			}
		})
	}
}

// Each subnet of the flood abandons a single request.
func TestAbandonedRequests_CountByPrincipalOrAllocation(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		format        string
		principal     func(i int) string // nil = no key
		wantPenalized bool
	}{
		"one allocation":   {"2001:db8:%x::1", nil, true},
		"many allocations": {"2001:%x::1", nil, false},
		"one user":         {"2001:%x::1", func(int) string { return "ann" }, true},
		"many users":       {"2001:db8:%x::1", strconv.Itoa, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			keys := fairqueue.NewAuthenticatedSubnets()
			turns := 0
			p := newPort(t, connlimit.Limits{Total: 1000, Authenticated: keys, Yield: func() { turns++ }})
			address := func(i int) string { return fmt.Sprintf(test.format, i) }
			for i := range floodRequests + 1 {
				if test.principal != nil {
					keys.Add(clientnet.Subnet(netip.MustParseAddr(address(i))), fairqueue.Principal{Name: test.principal(i)})
				}
			}
			for i := range floodRequests {
				p.sendRequests(address(i), 1, leave)
			}
			for subnet, want := range map[int]bool{0: test.wantPenalized, floodRequests: false} {
				turns = 0
				c := p.connect("next", address(subnet))
				_ = read(c, 100)
				if (turns == 1) != want || c.IsFlooding() != want {
					t.Errorf("%s: subnet %d took %d turns, and floods: %t; want %t", name, subnet, turns, c.IsFlooding(), want)
				}
			}
		})
	}
}

func TestAbandonedRequests_OfficeBesideFloodIsNotFlooding(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const office = "198.51.100.1"
		p := newPort(t, connlimit.Limits{Total: 1000})
		p.sendRequests(floodAddress, floodRequests, leave)
		p.sendRequests(office, 15, leave)
		if p.connect("office", office).IsFlooding() || !p.connect("flood", floodAddress).IsFlooding() {
			t.Error("the flood must count as one, and the office must not")
		}
	})
}

func TestAbandonedRequests_ClientWithKeyFloodsOnlyByItself(t *testing.T) {
	t.Parallel()
	const server = "198.51.100.1"
	for requests, want := range map[int]bool{255: false, 256: true} {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t, connlimit.Limits{Total: 1000})
			p.connect("login", server).MarkAuthenticated("shop")
			p.sendRequests(floodAddress, floodRequests, leave)
			p.sendRequests(server, requests, leave)
			if got := p.connect("logout", server).IsFlooding(); got != want {
				t.Errorf("after %d abandoned requests: floods: %t, want %t", requests, got, want)
			}
		})
	}
}

func TestAbandonedRequests_SubnetsOfOneClientShareItsWaiters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pass time.Duration
		p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() { time.Sleep(pass) }})
		address := func(i int) string { return fmt.Sprintf("2001:db8:%x::1", i) }
		for i := range floodRequests {
			p.sendRequests(address(i), 1, leave)
		}
		pass = time.Millisecond
		for i := range floodRequests {
			if c := p.connect("flood", address(i)); c != nil {
				go func() { _ = read(c, 100) }()
				synctest.Wait()
			}
		}
		if got, want := p.set.Stats(), (connlimit.Stats{Open: 128, Rejected: floodRequests - 128}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		time.Sleep(time.Second) // in the bubble's time: lets the waiting connections take their turns
	})
}

func TestAbandonedRequests_CloseNewConnectionsOnlyOnBusyNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pass time.Duration
		p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() { time.Sleep(pass) }})
		p.sendRequests(floodAddress, 10*floodRequests, leave)
		pass = time.Millisecond
		for range floodRequests {
			if c := p.connect("flood", floodAddress); c != nil {
				go func() { _ = read(c, 100) }()
				synctest.Wait()
			}
		}
		if got, want := p.set.Stats(), (connlimit.Stats{Open: 128, Rejected: floodRequests - 128}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if p.connect("other", "198.51.100.1") == nil {
			t.Error("another subnet is rejected")
		}
		time.Sleep(time.Second) // in the bubble's time: lets the waiting connections take their turns
		if p.connect("flood", floodAddress) == nil {
			t.Error("the subnet is still rejected")
		}
	})
}
