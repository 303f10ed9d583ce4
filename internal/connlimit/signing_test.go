package connlimit_test

import (
	"fmt"
	"net/netip"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// tlsPort is a port whose signatures last until the test finishes them. It needs a synctest bubble.
type tlsPort struct {
	port
	signing  atomic.Int64 // connections that hold a slot
	finished chan struct{}
}

const trustedProxy = "203.0.113.1"

func newTLSPort(t *testing.T) *tlsPort {
	isTrusted := func(a netip.Addr) bool { return a.String() == trustedProxy }
	p := &tlsPort{
		port: newPort(t, connlimit.Limits{Total: 10_000, TLS: true, Trusted: isTrusted}), finished: make(chan struct{}),
	}
	t.Cleanup(func() { close(p.finished) })
	return p
}

// sign requests a slot for c.
func (p *tlsPort) sign(c *connlimit.Conn) (granted *atomic.Bool) {
	granted = new(atomic.Bool)
	p.t.Cleanup(func() { c.Close() })
	go func() {
		release, err := c.AcquireSigningSlot()
		if err != nil {
			return
		}
		defer release()
		p.signing.Add(1)
		defer p.signing.Add(-1)
		granted.Store(true)
		<-p.finished
	}()
	synctest.Wait()
	return granted
}

// flood opens ten connections from each of the subnets, which share no allocation, and then requests a slot for each.
func (p *tlsPort) flood(subnets int) {
	var conns []*connlimit.Conn
	for i := range 10 * subnets {
		conns = append(conns, p.connect("flood", fmt.Sprintf("10.%d.0.1", i%subnets)))
	}
	for _, c := range conns {
		p.sign(c)
	}
}

// signaturesBefore returns how many signatures finish before a new connection from the address gets a slot.
func (p *tlsPort) signaturesBefore(from string) (count int) {
	for granted := p.sign(p.connect("client", from)); !granted.Load(); count++ {
		p.finished <- struct{}{}
		synctest.Wait()
	}
	return count
}

// connectOften puts the subnet of the address into the tier of a flood.
func (p *tlsPort) connectOften(from string) (last *connlimit.Conn) {
	for range 20 {
		last = p.connect("client", from)
	}
	return last
}

func TestSigningSlots_ServeSubnetsInTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTLSPort(t)
		for range 20 {
			p.flood(1)
		}
		if got, limit := p.signing.Load(), int64(max(1, runtime.GOMAXPROCS(0)/2)); got > limit {
			t.Errorf("%d connections sign at once, want at most %d", got, limit)
		}
		p.connectOften("198.51.100.1")
		if got := p.signaturesBefore("198.51.100.1"); got > 2 {
			t.Errorf("another subnet waits for %d signatures of the flood, want at most 2", got)
		}
	})
}

func TestSigningSlots_FloodFromManySubnetsHasOneShare(t *testing.T) {
	t.Parallel()
	const client = "198.51.100.1"
	for _, c := range []struct {
		name      string
		from      string
		prepare   func(p *tlsPort)
		goesAhead bool
	}{
		{"new subnet", client, func(*tlsPort) {}, true},
		{"trusted address", trustedProxy, func(p *tlsPort) { p.connectOften(trustedProxy) }, true},
		{"authenticated subnet", client, func(p *tlsPort) { p.connectOften(client).MarkAuthenticated("ann") }, true},
		{"subnet of an application", client, func(p *tlsPort) { p.connectOften(client).Pin("shop") }, true},
		{"subnet with a long-lived authenticated connection", client, func(p *tlsPort) {
			conn := p.connectOften(client)
			for range 30 {
				conn.MarkAuthenticated("ann")
				time.Sleep(time.Minute)
			}
			p.connectOften(client)
		}, true},
		{"subnet that authenticated long ago", client, func(p *tlsPort) {
			p.connectOften(client).MarkAuthenticated("ann")
			time.Sleep(11 * time.Minute)
			p.connectOften(client)
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newTLSPort(t)
				c.prepare(p)
				p.flood(100)
				if got := p.signaturesBefore(c.from); (got <= 2) != c.goesAhead {
					t.Errorf("waits for %d signatures; want to go ahead of the flood: %v", got, c.goesAhead)
				}
			})
		})
	}
}

func TestSigningSlots_ClientPassesFloodOfItsGroup(t *testing.T) {
	t.Parallel()
	const client = "198.51.100.1"
	for name, c := range map[string]struct {
		subnets           int
		ofFlood, ofClient string // principals; "" = no key
	}{
		"another allocation":            {subnets: 50},
		"another principal":             {50, "flood", "ann"},
		"another subnet of a principal": {1, "ann", "ann"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTLSPort(t)
			connect := func(from, principal string) *connlimit.Conn {
				conn := p.connectOften(from)
				if principal != "" {
					conn.MarkAuthenticated(principal)
				}
				return conn
			}
			connect(client, c.ofClient)
			for i := range 200 {
				p.sign(connect(fmt.Sprintf("10.0.%d.1", i%c.subnets), c.ofFlood))
			}
			if got := p.signaturesBefore(client); got > 2 {
				t.Errorf("%s waits for %d signatures of the flood, want at most 2", name, got)
			}
		})
	}
}
