package core

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/batching"
)

// flushInBackground repeats while the group has touches, so an idle node has no timer.
func (c *Core) flushInBackground(g *touchGroup) {
	ctx, cancel := context.WithTimeout(context.Background(), c.config.RequestTimeout)
	defer cancel()
	err := c.flushTouchGroup(ctx, g) // unwritten touches stay pending
	q := c.touches
	q.mu.Lock()
	defer q.mu.Unlock()
	g.hasFailed = err != nil
	switch {
	case len(g.pending) == 0:
		delete(q.groups, g.flow)
	case !q.closed:
		g.timer.Reset(c.config.TouchInterval)
	}
}

// FlushTouches writes the touches that were queued before the call. After an error the rest stays pending. It writes
// nothing while the cluster is not open, since the state machine would reject it.
func (c *Core) FlushTouches(ctx context.Context) error {
	c.touches.mu.Lock()
	groups := slices.Collect(maps.Values(c.touches.groups))
	c.touches.mu.Unlock()

	errs := make([]error, len(groups))
	var flushes sync.WaitGroup
	for i, g := range groups {
		flushes.Go(func() { errs[i] = c.flushTouchGroup(ctx, g) })
	}
	flushes.Wait()
	return cmp.Or(errs...)
}

func (c *Core) flushTouchGroup(ctx context.Context, g *touchGroup) error {
	ctx = batching.WithQueueFlow(ctx, g.flow)
	var minWork time.Duration
	for touches := c.touches.beginFlush(g); len(touches) > 0; {
		if c.fsm.MigrationPhase() != fsm.PhaseOpen {
			return nil
		}
		if ctx.Err() != nil {
			return contract.ErrNoQuorum()
		}
		batch, work := nextTouchBatch(touches, minWork)
		applied, err := c.submitTouches(ctx, batch, work)
		if err != nil {
			return err
		}
		switch {
		case applied == 0:
			if err := c.submitTouchOfLargeValue(ctx, batch[0]); err != nil {
				return err
			}
			applied = 1
			minWork = batching.MaxEntryWork // or each further such value would log a whole batch in vain
		case applied < len(batch): // sessions have grown since their saves
			minWork = work / time.Duration(applied)
		default:
			minWork /= 2
		}
		c.touches.remove(g, batch[:applied])
		touches = touches[applied:]
	}
	return nil
}

// submitTouches returns how many of the touches were applied: none if the value of the first has become very large.
// Like a transaction, they may take half again their declared work.
func (c *Core) submitTouches(ctx context.Context, touches []*fsmpb.Touch, work time.Duration) (applied int, _ error) {
	batch := &fsmpb.TouchBatch{Touches: touches, MaxWork: uint64(keyspace.WorkOf(work + work/2))}
	command := &fsmpb.Command{Kind: &fsmpb.Command_TouchBatch{TouchBatch: batch}}
	result, _, err := c.Submit(batching.WithWork(ctx, work), command)
	switch {
	case err != nil:
		return 0, err
	case result.More:
		return int(result.GetCount()), nil
	}
	return len(touches), nil
}

// submitTouchOfLargeValue declares the work of the largest transaction, which can have written the value.
func (c *Core) submitTouchOfLargeValue(ctx context.Context, touch *fsmpb.Touch) error {
	batch := &fsmpb.TouchBatch{Touches: []*fsmpb.Touch{touch}}
	command := &fsmpb.Command{Kind: &fsmpb.Command_TouchBatch{TouchBatch: batch}}
	_, _, err := c.Submit(batching.WithWork(ctx, fsm.MaxWork.Duration()), command)
	return err
}

// nextTouchBatch returns the first touches that fit into one log entry, at least one. Each counts at least minWork.
func nextTouchBatch(touches []AsyncTouch, minWork time.Duration) (batch []*fsmpb.Touch, work time.Duration) {
	for _, t := range touches[:min(len(touches), fsm.MaxBatchTouches)] {
		own := max(t.Work, minWork)
		if len(batch) > 0 && work+own > batching.MaxEntryWork {
			break
		}
		batch = append(batch, t.Touch)
		work += own
	}
	return batch, work
}

// CloseTouches makes all later touches synchronous and writes the pending ones. It retries until ctx is done or the
// request timeout has passed, and returns the number of touches that may be lost.
func (c *Core) CloseTouches(ctx context.Context) (unwritten int) {
	q := c.touches
	q.mu.Lock()
	q.closed = true
	for _, g := range q.groups {
		g.timer.Stop()
	}
	q.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.config.RequestTimeout)
	defer cancel()
	for c.FlushTouches(ctx) != nil && ctx.Err() == nil {
		select {
		case <-time.After(c.config.TouchInterval):
		case <-ctx.Done():
		}
	}
	return c.PendingTouches()
}
