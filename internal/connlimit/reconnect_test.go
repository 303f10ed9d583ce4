package connlimit_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

const shopAddress, blogAddress = "192.0.2.1", "198.51.100.1"

func authenticate(lim *connlimit.Limiter, address, owner string, connections int) {
	for range connections {
		lim.Add(&fakeConn{from: address}).Pin(owner)
	}
}

// reconnect passes n connections from shopAddress through a Backlog, and then 100 from blogAddress. It returns when the
// last one of each was served. It needs a synctest bubble.
func reconnect(lim *connlimit.Limiter, n int, timeout time.Duration) (shop, blog time.Duration) {
	began, served := time.Now(), map[string]time.Duration{}
	config := connlimit.BacklogConfig{Size: n + 100, Timeout: timeout, Reserved: 250}
	backlog := lim.NewBacklog(config, func(c *connlimit.Conn) {
		served[c.Conn.(*fakeConn).from] = time.Since(began)
		c.Close()
	})
	for range n {
		backlog.Push(&fakeConn{from: shopAddress})
	}
	for range 100 {
		backlog.Push(&fakeConn{from: blogAddress})
	}
	time.Sleep(time.Minute)
	backlog.Close()
	return served[shopAddress], served[blogAddress]
}

// Time is simulated. The port has 1,000 connections, of which 250 are reserved.
func TestBacklog_PacesOnlyClientThatFillsPort(t *testing.T) {
	t.Parallel()
	const timeout, interval = 4 * time.Second, 2 * time.Millisecond
	for name, c := range map[string]struct {
		ofShop, ofBlog, reconnects int
		isProxy                    bool
		want                       time.Duration
	}{
		"most of the port":  {ofShop: 750, reconnects: 101, want: 100 * interval},
		"more than half":    {ofShop: 550, ofBlog: 300, reconnects: 101, want: 100 * interval},
		"less than half":    {ofShop: 450, ofBlog: 450, reconnects: 101},
		"a port with room":  {ofShop: 700, reconnects: 101},
		"a trusted proxy":   {ofShop: 750, reconnects: 101, isProxy: true},
		"a very long queue": {ofShop: 750, reconnects: 4000, want: timeout/4 + interval},
	} {
		synctest.Test(t, func(t *testing.T) {
			lim := connlimit.New(connlimit.Limits{
				Total: 1000, Trusted: func(netip.Addr) bool { return c.isProxy }, Yield: func() {},
			})
			authenticate(lim, shopAddress, "shop", c.ofShop)
			authenticate(lim, blogAddress, "blog", c.ofBlog)
			if shop, blog := reconnect(lim, c.reconnects, timeout); shop != c.want || blog != 0 {
				t.Errorf("%s: served the shop after %v and the blog after %v, want %v and 0", name, shop, blog, c.want)
			}
		})
	}
}

// Time is simulated.
func TestBacklog_PacesNoAddressFromWhichTwoOwnersConnect(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for idle, want := range map[time.Duration]time.Duration{900 * ms: 0, time.Second: 20 * ms} {
		synctest.Test(t, func(t *testing.T) {
			lim := connlimit.New(connlimit.Limits{Total: 1000, Yield: func() {}})
			authenticate(lim, shopAddress, "shop", 750)
			authenticate(lim, shopAddress, "wiki", 1)
			time.Sleep(idle)
			if got, _ := reconnect(lim, 11, time.Hour); got != want {
				t.Errorf("%v after the second owner: served after %v, want %v", idle, got, want)
			}
		})
	}
}
