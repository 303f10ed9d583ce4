package core_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// electingLog has applied every index, but is stale until its election ends.
type electingLog struct {
	core.Log
	electedAt time.Time
	polls     atomic.Int64
}

func (l *electingLog) ID() string                                { return "electing" }
func (l *electingLog) WaitReason() string                        { return "" }
func (l *electingLog) NowMS() int64                              { return 0 }
func (l *electingLog) AppliedIndex() uint64                      { return 1 }
func (l *electingLog) WaitApplied(context.Context, uint64) error { return nil }
func (l *electingLog) hasLeader() bool                           { return time.Now().After(l.electedAt) }

func (l *electingLog) Staleness() (time.Duration, bool) {
	l.polls.Add(1)
	if l.hasLeader() {
		return 0, true
	}
	return time.Minute, true
}

func readMinIndex(ctx context.Context, c *core.Core, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := c.AwaitReadConsistency(ctx, contract.Call{MinIndex: c.ResponseMetaForWrite(1).Index})
	return err
}

func TestMinIndex_ReadsShareOnePollAndResumeInTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const reads = 1000
		l := &electingLog{electedAt: time.Now().Add(2 * time.Second)}
		c := newCore(l)
		var turns atomic.Int64
		ctx := contract.WithTurns(t.Context(), func(context.Context) error {
			if l.hasLeader() {
				turns.Add(1)
			}
			return nil
		})
		var clients sync.WaitGroup
		for range reads {
			clients.Go(func() {
				if err := readMinIndex(ctx, c, 3*time.Second); err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
		if got := l.polls.Load(); got > 3*reads {
			t.Errorf("got %d polls, want at most %d", got, 3*reads)
		}
		if got := turns.Load(); got != reads {
			t.Errorf("got %d turns after the election, want %d", got, reads)
		}
	})
}

func TestMinIndex_OutlastsReadsThatTimeOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCore(&electingLog{electedAt: time.Now().Add(3 * time.Second)})
		var clients sync.WaitGroup
		for _, read := range []struct {
			timeout time.Duration
			want    session.Code
		}{{2 * time.Second, session.CodeIndexTimeout}, {time.Second, session.CodeIndexTimeout}, {4 * time.Second, ""}} {
			clients.Go(func() {
				if err := readMinIndex(t.Context(), c, read.timeout); session.CodeOf(err) != read.want {
					t.Errorf("timeout of %v: got %v, want %q", read.timeout, err, read.want)
				}
			})
			synctest.Wait()
		}
		clients.Wait()
	})
}
