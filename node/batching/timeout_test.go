package batching_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// A timed-out caller returns promptly, although callers ignore their contexts at first.
func TestOutbox_CallerTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// BatchesInFlight is 0, so no command leaves.
		limits := batching.Limits{QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20}
		o := batching.New(limits, func(*batching.Batch) {})
		for _, limit := range []time.Duration{0, 60 * time.Millisecond, time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			began := time.Now()
			_, _, err := o.Submit(ctx, &fsmpb.Command{})
			cancel()
			if took := time.Since(began); session.CodeOf(err) != session.CodeNoQuorum || took > limit+100*time.Millisecond {
				t.Errorf("with %v: got %v after %v", limit, err, took)
			}
		}
	})
}
