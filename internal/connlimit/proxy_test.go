package connlimit_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

func (c *fakeConn) Write(p []byte) (int, error) { return len(p), nil }

func trustAll(netip.Addr) bool { return true }

// busyProxyPort is the port of a proxy on a node where each pass through the run queue waits for the test.
type busyProxyPort struct {
	port
	passes  chan struct{}
	stopped atomic.Bool
	served  atomic.Int64
}

const floodConnections = 2000

func newBusyProxyPort(t *testing.T) *busyProxyPort {
	p := &busyProxyPort{passes: make(chan struct{})}
	p.port = newPort(t, connlimit.Limits{Total: 2 * floodConnections, Trusted: trustAll, Yield: func() { <-p.passes }})
	t.Cleanup(func() {
		p.stopped.Store(true)
		close(p.passes)
	})
	return p
}

// forward serves one request with a long header. An empty client stands for a header that net/http rejects.
func (p *busyProxyPort) forward(c *connlimit.Conn, client string) {
	_ = read(c, 4096)
	c.BeginRequest()
	if client != "" {
		c.AwaitClientTurn(c.Context(), func() netip.Addr { return netip.MustParseAddr(client) })
	}
	_, _ = c.Write([]byte("response"))
	c.SetInUse(false)
	p.served.Add(1)
}

// runUntil lets the node work until done returns true.
func (p *busyProxyPort) runUntil(done func() bool) {
	for synctest.Wait(); !done(); synctest.Wait() {
		p.passes <- struct{}{}
	}
}

// wantFastRequest fails if another client's request waits for a large part of the flood.
func (p *busyProxyPort) wantFastRequest() {
	p.t.Helper()
	synctest.Wait()
	before, c := p.served.Load(), p.connect("other", "192.0.2.1")
	var waited atomic.Int64
	go func() {
		p.forward(c, "198.51.100.0")
		waited.Store(p.served.Load() - before)
	}()
	p.runUntil(func() bool { return waited.Load() > 0 })
	if got := waited.Load(); got > int64(floodConnections/8+runtime.GOMAXPROCS(0)) {
		p.t.Errorf("another client's request waited for %d of a flood on %d connections", got, floodConnections)
	}
}

func TestProxy_RequestPassesEarlierBurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newBusyProxyPort(t)
		for range floodConnections {
			c := p.connect("flood", "192.0.2.1")
			go func() {
				_ = read(c, 4096)
				p.served.Add(1)
			}()
		}
		time.Sleep(time.Second)
		p.wantFastRequest()
	})
}

func TestProxy_FloodWaitsBehindItsOwnRequests(t *testing.T) {
	t.Parallel()
	for name, client := range map[string]func(i int) string{
		"another subnet of the same allocation": func(int) string { return "198.51.1.1" },
		"headers that cannot be parsed":         func(int) string { return "" },
		"many subnets of another allocation":    func(i int) string { return fmt.Sprintf("2001:db8:%x::1", i) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newBusyProxyPort(t)
				for i := range floodConnections {
					c := p.connect("flood", "192.0.2.1")
					go func() {
						for !p.stopped.Load() {
							p.forward(c, client(i))
						}
					}()
				}
				p.runUntil(func() bool { return p.served.Load() > floodConnections })
				p.wantFastRequest()
			})
		})
	}
}

const slowRequest = 250 * time.Millisecond

// waitingRequests returns a proxy's port with one idle connection, which is the oldest, and n parsed requests of one
// client, which the busy node does not serve. The port has room for one more connection.
func waitingRequests(ctx context.Context, t *testing.T, n int) (p port, returned *atomic.Int64) {
	var isBusy atomic.Bool
	p = newPort(t, connlimit.Limits{Total: n + 2, Trusted: trustAll, SlowRequest: slowRequest, Yield: func() {
		if isBusy.Load() {
			<-t.Context().Done()
		}
	}})
	p.connect("idle", "192.0.2.1")
	conns := make([]*connlimit.Conn, n)
	for i := range conns {
		conns[i] = p.connect(strconv.Itoa(i), "192.0.2.1")
		_ = read(conns[i], 4096)
		conns[i].BeginRequest()
	}
	isBusy.Store(true)
	returned = &atomic.Int64{}
	for _, c := range conns {
		go func() {
			c.AwaitClientTurn(ctx, func() netip.Addr { return netip.MustParseAddr("198.51.100.1") })
			returned.Add(1)
		}()
		synctest.Wait()
	}
	return p, returned
}

func TestProxy_SlowWaitForClientTurnIsEvictedFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, _ := waitingRequests(t.Context(), t, 1)
		time.Sleep(2 * slowRequest)
		p.connect("last", "192.0.2.1")
		p.connect("beyond the limit", "192.0.2.1")
		p.wantClosed("0")
	})
}

func TestProxy_OnlySlowWaitForHeaderTurnIsEvictedFirst(t *testing.T) {
	t.Parallel()
	for wait, victim := range map[time.Duration]string{slowRequest / 2: "idle", 2 * slowRequest: "waiting"} {
		synctest.Test(t, func(t *testing.T) {
			busy := func() { <-t.Context().Done() }
			p := newPort(t, connlimit.Limits{Total: 2, Trusted: trustAll, SlowRequest: slowRequest, Yield: busy})
			p.connect("idle", "192.0.2.1")
			waiting := p.connect("waiting", "192.0.2.1")
			go func() { _ = read(waiting, 4096) }()
			time.Sleep(wait)
			p.connect("beyond the limit", "192.0.2.1")
			p.wantClosed(victim)
		})
	}
}

func TestProxy_AbandonedRequestsStopWaitingBehindTheirOwn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, abandon := context.WithCancel(t.Context())
		_, returned := waitingRequests(ctx, t, 40)
		abandon()
		synctest.Wait()
		if got := returned.Load(); got != 8 {
			t.Errorf("%d requests stopped waiting, want the 8 beyond their allocation's 32", got)
		}
	})
}

func TestProxy_TurnCoversHeaderThatHasArrived(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turns := 0
		p := newPort(t, connlimit.Limits{Total: 1, Trusted: trustAll, Yield: func() { turns++ }})
		c := p.connect("proxy", "192.0.2.1")
		for _, want := range []int{1, 2} {
			_ = read(c, 4096)
			_ = read(c, 4096)
			if turns != want {
				t.Errorf("got %d turns, want %d", turns, want)
			}
			time.Sleep(time.Second)
		}
		for range 4 {
			_ = read(c, 4096)
		}
		if turns != 5 {
			t.Errorf("got %d turns, want one more for each read beyond 24 KiB", turns)
		}
	})
}

func TestProxy_WaitingForTurnEvictsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		busy := make(chan struct{})
		p := newPort(t, connlimit.Limits{Total: 10, IdleBytes: 3000, Trusted: trustAll, Yield: func() { <-busy }})
		for i := range 10 {
			c := p.connect(strconv.Itoa(i), "192.0.2.1")
			go func() {
				_ = read(c, 4096)
				c.SetInUse(true)
			}()
		}
		synctest.Wait()
		p.wantClosed()
		close(busy)
	})
}

// proxyPipe is the end of a net.Pipe with a proxy's address.
type proxyPipe struct{ net.Conn }

func (proxyPipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

func TestProxy_WaitingForTurnDoesNotCountTowardsReadDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const timeout, wait = 5 * time.Second, time.Minute
		server, proxy := net.Pipe()
		defer proxy.Close()
		limits := connlimit.Limits{Total: 1, Trusted: trustAll, Yield: func() { time.Sleep(wait) }}
		c := connlimit.New(limits).Add(proxyPipe{server})
		defer c.Close()
		go func() { _, _ = proxy.Write(make([]byte, 8192)) }()
		began := time.Now()
		_ = c.SetReadDeadline(began.Add(timeout))
		if err := errors.Join(read(c, 4096), read(c, 4096)); err != nil {
			t.Errorf("the header that had arrived in time: %v", err)
		}
		if err := read(c, 4096); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != wait+timeout {
			t.Errorf("a further read: got %v after %v, want a timeout after %v", err, time.Since(began), wait+timeout)
		}
	})
}

func TestProxy_LargeUnfinishedHeadersAreEvictedOldestFirst(t *testing.T) {
	t.Parallel()
	isProxy := func(a netip.Addr) bool { return a == netip.MustParseAddr("192.0.2.1") }
	p := newPort(t, connlimit.Limits{Total: 10, IdleBytes: 100, Trusted: isProxy})
	complete := p.connect("complete", "192.0.2.1")
	_ = read(complete, 800)
	complete.SetInUse(true)
	_ = read(p.connect("small", "192.0.2.1"), 50)
	_ = read(p.connect("old", "192.0.2.1"), 400)
	_ = read(p.connect("direct", "198.51.100.1"), 200)
	_ = read(p.connect("new", "192.0.2.1"), 400)
	p.wantClosed("old")
}
