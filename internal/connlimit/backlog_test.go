package connlimit_test

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

const minAge, loginSlots, backlogSize = 500 * time.Millisecond, 8, 128

// connectAfter passes connections from one address through a Backlog, and then one from client. It returns when that
// one was served, or false if it was rejected. It needs a synctest bubble.
func connectAfter(
	lim *connlimit.Limiter, others int, client string, serve func(*connlimit.Conn),
) (after time.Duration, served bool) {
	began, last := time.Now(), &fakeConn{from: client}
	backlog := lim.NewBacklog(connlimit.BacklogConfig{Size: backlogSize, Timeout: time.Second}, func(c *connlimit.Conn) {
		if c.Conn == last {
			after, served = time.Since(began), true
		}
		serve(c)
	})
	for range others {
		backlog.Push(&fakeConn{from: "192.0.2.1"})
		synctest.Wait()
	}
	backlog.Push(last)
	time.Sleep(time.Minute)
	backlog.Close()
	return after, served
}

func closeAfter(d time.Duration) func(*connlimit.Conn) {
	return func(c *connlimit.Conn) { time.AfterFunc(d, func() { c.Close() }) }
}

func TestBacklog_ClientPassesFlood(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		client string
		serve  func(*connlimit.Conn)
	}{
		"another subnet":                {"198.51.100.1", func(*connlimit.Conn) {}},
		"another address":               {"192.0.2.2", func(*connlimit.Conn) {}},
		"a flood that is never evicted": {"198.51.100.1", closeAfter(minAge * 3 / 4)},
	} {
		synctest.Test(t, func(t *testing.T) {
			lim := connlimit.New(connlimit.Limits{Total: loginSlots, MinAge: minAge})
			if after, served := connectAfter(lim, 10*backlogSize, c.client, c.serve); !served || after > minAge {
				t.Errorf("%s: served %t after %v, want within %v", name, served, after, minAge)
			}
		})
	}
}

func TestBacklog_RejectsNothingOfBurstThatFits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lim := connlimit.New(connlimit.Limits{Total: loginSlots, MinAge: minAge})
		_, served := connectAfter(lim, loginSlots+backlogSize-1, "192.0.2.1", closeAfter(minAge/10))
		if got := lim.Stats(); !served || got != (connlimit.Stats{}) {
			t.Errorf("served %t with %+v, want no eviction and no rejection", served, got)
		}
	})
}

// busyPause plays a node whose other work takes this long at each pause.
const busyPause = 20 * time.Millisecond

// passOnBusyNode passes connections through a Backlog that has room for them all, and returns after how long each
// address was last served. It needs a synctest bubble.
func passOnBusyNode(limits connlimit.Limits, addresses []string) (map[string]time.Duration, connlimit.Stats) {
	limits.Total, limits.Yield = len(addresses), func() { time.Sleep(busyPause) }
	lim, began, served := connlimit.New(limits), time.Now(), map[string]time.Duration{}
	backlog := lim.NewBacklog(connlimit.BacklogConfig{Size: 1, Timeout: time.Second}, func(c *connlimit.Conn) {
		served[c.Conn.(*fakeConn).from] = time.Since(began)
	})
	for _, address := range addresses {
		backlog.Push(&fakeConn{from: address})
		synctest.Wait()
	}
	time.Sleep(time.Minute)
	backlog.Close()
	return served, lim.Stats()
}

// floodFromSubnets returns n addresses in different subnets of one allocation.
func floodFromSubnets(n int) (addresses []string) {
	for i := range n {
		addresses = append(addresses, fmt.Sprintf("2001:db8:%x::1", i))
	}
	return addresses
}

func TestBacklog_BusyNodeDelaysOnlyFlood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const client = "192.0.2.1"
		flood := floodFromSubnets(2000)
		served, stats := passOnBusyNode(connlimit.Limits{}, append(flood, client, client, client, client))
		if after := served[flood[len(flood)-1]]; after < 20*busyPause || after > 200*busyPause {
			t.Errorf("the flood ended after %v, want 10 to 100 connections for each pause of %v", after, busyPause)
		}
		if after := served[client]; after == 0 || after > 2*busyPause {
			t.Errorf("the client was served after %v, want within two pauses of %v", after, busyPause)
		}
		if want := (connlimit.Stats{Open: len(flood) + 4}); stats != want {
			t.Errorf("got %+v, want %+v", stats, want)
		}
	})
}

func TestBacklog_BusyNodeDelaysNoProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		proxies := floodFromSubnets(2000)
		served, _ := passOnBusyNode(connlimit.Limits{Trusted: func(netip.Addr) bool { return true }}, proxies)
		if after, ok := served[proxies[len(proxies)-1]]; !ok || after != 0 {
			t.Errorf("served %t after %v, want at once", ok, after)
		}
	})
}
