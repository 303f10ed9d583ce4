package connlimit_test

import (
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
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
