package connlimit_test

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

const minAge, loginSlots = 500 * time.Millisecond, 8

// acceptAll passes connections from the addresses through a Backlog, in the order of the kernel's listen backlog. It
// returns when the last of them was served, or false if it was rejected. It needs a synctest bubble.
func acceptAll(lim *connlimit.Limiter, from []string, serve func(*connlimit.Conn)) (after time.Duration, served bool) {
	began, last := time.Now(), &fakeConn{from: from[len(from)-1]}
	backlog := lim.NewBacklog(loginSlots, func(c *connlimit.Conn) {
		if c.Conn == last {
			after, served = time.Since(began), true
		}
		serve(c)
	})
	for _, address := range from[:len(from)-1] {
		backlog.Push(&fakeConn{from: address})
	}
	backlog.Push(last)
	time.Sleep(time.Minute)
	backlog.Close()
	return after, served
}

func repeated(address string, count int) []string { return slices.Repeat([]string{address}, count) }

func TestBacklog_ClientPassesFlood(t *testing.T) {
	t.Parallel()
	for _, client := range []string{"198.51.100.1", "192.0.2.2"} {
		synctest.Test(t, func(t *testing.T) {
			lim := connlimit.New(connlimit.Limits{Total: loginSlots, MinAge: minAge})
			from := append(repeated("192.0.2.1", 100*loginSlots), client)
			if after, served := acceptAll(lim, from, func(*connlimit.Conn) {}); !served || after > 3*minAge {
				t.Errorf("%s: served %t after %v, want within %v", client, served, after, 3*minAge)
			}
		})
	}
}

func TestBacklog_RejectsNothingOfBurstThatAuthenticates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lim := connlimit.New(connlimit.Limits{Total: loginSlots, MinAge: minAge})
		finishSoon := func(c *connlimit.Conn) { time.AfterFunc(minAge/10, func() { c.Close() }) }
		_, served := acceptAll(lim, repeated("192.0.2.1", 100*loginSlots), finishSoon)
		if got := lim.Stats(); !served || got != (connlimit.Stats{}) {
			t.Errorf("served %t with %+v, want no eviction and no rejection", served, got)
		}
	})
}

func TestBacklog_RejectsNothingOfTrustedProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		isTrusted := func(a netip.Addr) bool { return a.String() == trustedProxy }
		lim := connlimit.New(connlimit.Limits{Total: loginSlots, MinAge: minAge, Trusted: isTrusted})
		_, served := acceptAll(lim, repeated(trustedProxy, 10*loginSlots), func(*connlimit.Conn) {})
		if got := lim.Stats(); !served || got.Rejected != 0 {
			t.Errorf("served %t with %+v, want no rejection", served, got)
		}
	})
}
