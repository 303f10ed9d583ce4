package kv_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

// A script conflicts with a write that is being committed, reserves its key, and is never retried. The request timeout
// is a minute of simulated time, and the log's clock stands still, so the reservation does not expire.
func TestReservation_IsReleasedWhenItsRetryIsAbandoned(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		commitTime time.Duration
		waitFails  bool
	}{
		"too late for a retry":    {commitTime: 25 * time.Second},
		"timeout during the wait": {commitTime: time.Second, waitFails: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, k := newServerWithApplication(t)
				const script = "eval return(redis.call('incr',KEYS[1])) 1 counter"
				execCommands(t.Context(), k, script) // stores it
				if c.waitFails {
					kv.FailWaitsForReservations(k)
				}
				s.Log.SetCommitTime(c.commitTime)
				go execCommands(t.Context(), kv.NewConnection(k), "set counter 5")
				synctest.Wait()
				if err := execCommands(t.Context(), k, script).Err; session.CodeOf(err) != session.CodeOverloaded {
					t.Errorf("the script: got %v, want overloaded", err)
				}
				time.Sleep(2 * c.commitTime)
				synctest.Wait()
				kv.FailWaitsForReservations(k)
				if err := execCommands(t.Context(), k, "set counter 7").Err; err != nil {
					t.Errorf("the key is still reserved: %v", err)
				}
			})
		})
	}
}
