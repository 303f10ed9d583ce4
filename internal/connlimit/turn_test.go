package connlimit_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

func read(c *connlimit.Conn, bytes int) error {
	_, err := c.Read(make([]byte, bytes))
	return err
}

func TestTurns_AreTakenOnlyForExpensiveInput(t *testing.T) {
	t.Parallel()
	request := func(c *connlimit.Conn, bytes ...int) {
		for _, n := range bytes {
			_ = read(c, n)
		}
		c.BeginRequest()
		_ = read(c, 4096) // the body
		c.SetInUse(false)
	}
	for name, test := range map[string]struct {
		tls  bool
		play func(*connlimit.Conn)
		want int
	}{
		"short requests":     {false, func(c *connlimit.Conn) { request(c, 2000); request(c, 2000) }, 0},
		"long header":        {false, func(c *connlimit.Conn) { request(c, 2000, 2000, 2000) }, 2},
		"pipelined requests": {false, func(c *connlimit.Conn) { request(c, 100); request(c); request(c) }, 2},
		"handshake":          {true, func(c *connlimit.Conn) { request(c, 500, 50); request(c, 100) }, 2},
		"pinned":             {true, func(c *connlimit.Conn) { c.Pin("shop"); _ = read(c, 4096) }, 0},
	} {
		turns := 0
		p := newPort(t, connlimit.Limits{Total: 1, TLS: test.tls, Yield: func() { turns++ }})
		test.play(p.connect("client", "192.0.2.1"))
		if turns != test.want {
			t.Errorf("%s: got %d turns, want %d", name, turns, test.want)
		}
	}
}

func TestTurns_AreTakenForLongInputOfConnectionsInUse(t *testing.T) {
	t.Parallel()
	for paced, want := range map[bool]int{false: 0, true: 4} {
		turns := 0
		p := newPort(t, connlimit.Limits{Total: 2, PaceInput: paced, Yield: func() { turns++ }})
		inUse, pinned := p.connect("in use", "192.0.2.1"), p.connect("pinned", "192.0.2.1")
		inUse.SetInUse(true)
		pinned.Pin("shop")
		for range 10 {
			_ = read(inUse, 4096)
			_ = read(pinned, 4096)
		}
		if turns != want {
			t.Errorf("PaceInput %v: twice 40 KiB took %d turns, want %d", paced, turns, want)
		}
	}
}

func TestTurns_AreTakenForShortRequestsOfACrowd(t *testing.T) {
	t.Parallel()
	turns := 0
	p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() { turns++ }})
	for range 600 {
		_ = read(p.connect("client", "192.0.2.1"), 100)
	}
	if turns != 600-128 {
		t.Errorf("got %d turns, want one for each connection beyond 128", turns)
	}
}

func TestTurns_FloodWaitsOutsideTheRunQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		share := (runtime.GOMAXPROCS(0) + 1) / 2
		var runnable, handshakes, skipped atomic.Int64
		busy := make(chan struct{})
		p := newPort(t, connlimit.Limits{Total: 10 * share, TLS: true, Yield: func() {
			runnable.Add(1)
			<-busy
		}})
		shakeHands := func(from string) *connlimit.Conn {
			c := p.connect("client", from)
			go func() {
				if errors.Is(read(c, 500), net.ErrClosed) {
					skipped.Add(1)
					return
				}
				handshakes.Add(1)
			}()
			synctest.Wait()
			return c
		}
		for range 3 * share {
			shakeHands("192.0.2.1")
		}
		_ = shakeHands("192.0.2.1").Close()
		shakeHands("198.51.100.1")
		if got := runnable.Load(); got != int64(share+1) {
			t.Errorf("%d connections are runnable, want %d of the flood and the other subnet's", got, share)
		}
		close(busy)
		synctest.Wait()
		if handshakes.Load() != int64(3*share+1) || skipped.Load() != 1 {
			t.Errorf("got %d handshakes and %d skipped, want all but the closed one", handshakes.Load(), skipped.Load())
		}
	})
}

// floodedPort is a port on a node where each pass through the run queue waits for the test.
type floodedPort struct {
	port
	pass     chan struct{}
	runnable atomic.Int64
	served   atomic.Int64
}

func newFloodedPort(t *testing.T) *floodedPort {
	p := &floodedPort{pass: make(chan struct{})}
	p.port = newPort(t, connlimit.Limits{Total: 1 << 20, Yield: func() {
		p.runnable.Add(1)
		<-p.pass
	}})
	t.Cleanup(func() { close(p.pass) })
	return p
}

// sendLongHeaders sends one on each of n new connections from the nth allocation. done is set when the last is parsed.
func (p *floodedPort) sendLongHeaders(nth, n int) (done *atomic.Bool) {
	return p.sendLongHeadersFrom(fmt.Sprintf("2001:%x::1", nth), n)
}

func (p *floodedPort) sendLongHeadersFrom(address string, n int) (done *atomic.Bool) {
	for range n {
		c, parsed := p.connect("client", address), &atomic.Bool{}
		go func() {
			_ = read(c, 4096)
			p.served.Add(1)
			parsed.Store(true)
		}()
		synctest.Wait()
		done = parsed
	}
	return done
}

func TestTurns_SubnetsWithoutKeyLeaveSlotsToAuthenticatedOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slots := max(2, runtime.GOMAXPROCS(0))
		p := newFloodedPort(t)
		p.connect("user", "2001::2").MarkAuthenticated("ann")
		for subnet := range 3 * slots {
			p.sendLongHeaders(1+subnet, 1)
		}
		ofFlood := p.runnable.Load()
		p.sendLongHeaders(0, 1)
		if all := p.runnable.Load(); ofFlood != int64(slots) || all != ofFlood+1 {
			t.Errorf("the flood has %d of %d slots, want %d of %d", ofFlood, all, slots, slots+1)
		}
	})
}

func TestTurns_SubnetsOfOnePrincipalGetOneShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		share := (runtime.GOMAXPROCS(0) + 1) / 2
		p := newFloodedPort(t)
		for subnet := range 3 * share {
			p.connect("flood", fmt.Sprintf("2001:%x::2", subnet)).MarkAuthenticated("flood")
			p.sendLongHeaders(subnet, 1)
		}
		if got := int(p.runnable.Load()); got != share {
			t.Errorf("the flood has %d slots, want %d", got, share)
		}
	})
}

func TestTurns_SubnetsOfOneAllocationGetOneShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		share := (runtime.GOMAXPROCS(0) + 1) / 2
		p := newFloodedPort(t)
		for subnet := range 3 * share {
			p.sendLongHeadersFrom(fmt.Sprintf("2001:db8:%x::1", subnet), 1)
		}
		if got := int(p.runnable.Load()); got != share {
			t.Errorf("the flood has %d slots, want %d", got, share)
		}
	})
}

// A prober connects often and has no key. The flood has subnets with few connections, and others with many.
func TestTurns_SubnetWaitsForOneRoundOfTheOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const subnets = 200
		p := newFloodedPort(t)
		for i := range subnets / 2 {
			p.sendLongHeaders(1+2*i, 7)
			for range 10 {
				p.connect("idle", fmt.Sprintf("2001:%x::1", 2+2*i))
			}
			p.sendLongHeaders(2+2*i, 7)
			p.connect("prober", "2001::1")
		}
		for probed := p.sendLongHeaders(0, 1); !probed.Load(); synctest.Wait() {
			p.pass <- struct{}{}
		}
		if got, want := int(p.served.Load()), 2*subnets+16*runtime.GOMAXPROCS(0); got > want {
			t.Errorf("the probe has waited for %d turns, want at most %d", got, want)
		}
	})
}

// failingConn fails every read.
type failingConn struct {
	net.Conn
	err error
}

func (c failingConn) Read([]byte) (int, error) { return 0, c.err }

func TestTurns_AreTakenForDisconnectsOfACrowd(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		others int
		err    error
		want   int
	}{
		"crowd":            {others: 200, err: io.EOF, want: 1},
		"few connections":  {others: 10, err: io.EOF},
		"interrupted read": {others: 200, err: os.ErrDeadlineExceeded},
	} {
		turns := 0
		p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() { turns++ }})
		for range test.others {
			p.connect("other", "192.0.2.1")
		}
		c := p.connect("client", "192.0.2.1")
		c.Conn = failingConn{c.Conn, test.err}
		if err := read(c, 100); !errors.Is(err, test.err) || turns != test.want {
			t.Errorf("%s: got %v after %d turns, want %v after %d", name, err, turns, test.err, test.want)
		}
	}
}
