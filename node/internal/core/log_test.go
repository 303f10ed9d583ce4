package core_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/nodetest"
)

func TestSubmit_CrowdTakesTurnsAfterCommit(t *testing.T) {
	t.Parallel()
	for usersWrites, wantTurns := range map[int]bool{100: false, 200: true} {
		synctest.Test(t, func(t *testing.T) {
			s := nodetest.New(t, nodetest.Options{})
			var calls []contract.Call
			for _, user := range []string{"ann", "bob", "eve"} {
				calls = append(calls, contract.Call{Key: s.AddUser(t, user, "a long enough password")})
			}
			s.Log.SetCommitTime(time.Microsecond)
			var turns atomic.Int64
			ctx := contract.WithTurns(t.Context(), func(context.Context) error {
				turns.Add(1)
				return fairqueue.ErrOverloaded("requests")
			})
			var logouts sync.WaitGroup
			for i := range usersWrites * len(calls) {
				logouts.Go(func() {
					if _, err := s.Logout(ctx, calls[i%len(calls)]); err != nil {
						t.Errorf("got %v, want success even without a turn", err)
					}
				})
			}
			logouts.Wait()
			if got := turns.Load(); (got > 0) != wantTurns {
				t.Errorf("%d writes of each user took %d turns", usersWrites, got)
			}
		})
	}
}
