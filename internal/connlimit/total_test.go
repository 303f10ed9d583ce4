package connlimit_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

func TestSetTotal_EvictsSurplusAndLimitsNewConnections(t *testing.T) {
	t.Parallel()
	p := newPort(t, connlimit.Limits{Total: 4})
	p.connect("in use", "192.0.2.1").SetInUse(true)
	for _, name := range []string{"first", "second", "third"} {
		p.connect(name, "192.0.2.1")
	}
	p.set.SetTotal(3)
	p.wantClosed("first")
	p.connect("fourth", "192.0.2.1")
	p.wantClosed("first", "second")

	p.set.SetTotal(100)
	p.connect("fifth", "192.0.2.1")
	p.wantClosed("first", "second")
	p.connect("beyond the configured total", "192.0.2.1")
	p.wantClosed("first", "second", "third")
}

func TestSetTotal_TakesRequestsOfLargestClientFirst(t *testing.T) {
	t.Parallel()
	const lowered = 128
	p := newPort(t, connlimit.Limits{Total: 2 * lowered, SlowRequest: time.Hour})
	p.connect("idle", "198.51.100.1")
	p.connect("request", "198.51.100.1").SetInUse(true)
	for range 2*lowered - 2 {
		p.set.Add(&fakeConn{from: "192.0.2.1"}).SetInUse(true)
	}
	p.set.SetTotal(lowered)
	p.wantClosed()
	if got := p.set.Stats().Open; got != lowered {
		t.Errorf("%d connections are open, want %d", got, lowered)
	}
}

func TestSetTotal_ProxiesLeaveEighthToDirectClients(t *testing.T) {
	t.Parallel()
	const lowered, proxy = 16, "192.0.2.1"
	isProxy := func(address netip.Addr) bool { return address.String() == proxy }
	for _, isInUse := range []bool{false, true} {
		p := newPort(t, connlimit.Limits{Total: 2 * lowered, Trusted: isProxy})
		p.connect("probe", "198.51.100.1")
		for range lowered + 8 {
			p.set.Add(&fakeConn{from: proxy}).SetInUse(isInUse)
		}
		p.set.SetTotal(lowered)
		p.wantClosed()
		if got := p.set.Stats().Open; !isInUse && got != lowered {
			t.Errorf("%d connections are open, want %d", got, lowered)
		}
	}
}
