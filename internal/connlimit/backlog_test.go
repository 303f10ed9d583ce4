package connlimit_test

import (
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
	backlog := lim.NewBacklog(backlogSize, func(c *connlimit.Conn) {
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
