package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// There is no warning in the first seconds, while the nodes of a new cluster start.
func TestFailureTracker_WarnsEachMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnreachableAddresses()
		began := time.Now()
		var got []time.Duration
		for time.Since(began) < 3*time.Minute {
			if _, warn := u.recordFailure("a:1", errors.New("connection refused")); warn {
				got = append(got, time.Since(began))
			}
			time.Sleep(time.Second)
		}
		if len(got) != 3 || got[0] != unreachableGrace || got[1]-got[0] != unreachableWarnInterval {
			t.Errorf("warned after %v", got)
		}
		u.recordSuccess("a:1")
		if why, warn := u.recordFailure("a:1", errors.New("connection refused")); why != "" || warn {
			t.Errorf("warned immediately after a success: %q, %v", why, warn)
		}
	})
}

// A node that was too busy to respond may reject the key a moment later.
func TestFailureTracker_ReportsLatestCause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnreachableAddresses()
		u.recordFailure("a:1", errors.New("connection refused"))
		time.Sleep(unreachableGrace)
		for _, c := range []struct{ cause, want string }{
			{"no response from port 40001", "no response from port 40001"},
			{"no response from port 40002", "no response from port 40001"}, // the same cause, so the text is unchanged
			{"another key", "another key"},
		} {
			if why, _ := u.recordFailure("a:1", errors.New(c.cause)); why != c.want {
				t.Errorf("after %q the cause is %q, want %q", c.cause, why, c.want)
			}
		}
	})
}
