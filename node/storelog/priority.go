package storelog

import (
	"context"
	"errors"
	"time"
)

// A server that loses a compare-and-set needs a read and a swap to try again, and the winner only another swap. So a
// busy server would starve one that is a little further from the store. The loser therefore creates the priority
// record, and the others pause until it is gone.

const (
	priorityName = "priority"
	// claimAfter is how long a server loses before it claims priority. Near servers resolve most conflicts sooner.
	claimAfter = 30 * time.Millisecond
	// maxPriorityWait bounds the pause for a claim. A claim that lasts so long is deleted, because its server has failed.
	maxPriorityWait = 500 * time.Millisecond
	// reclaimAfter is when a server that still loses replaces its claim, which the others have deleted by then. A server
	// that is too slow to win at all thus takes at most half of their time.
	reclaimAfter = 2 * maxPriorityWait
	// A server looks for a claim when both of these have passed, so that this costs at most one read for 16 writes.
	changesPerCheck = 8
	checkInterval   = 20 * time.Millisecond
)

// headPriority is one writer's part in the priority protocol. For Log.priority, the caller holds Log.writing from begin
// to end.
type headPriority struct {
	claim claim

	changes   int       // of the head since checkedAt
	checkedAt time.Time // of the last look for a claim

	claimAt time.Time // from when a lost compare-and-set leads to a claim
}

func newHeadPriority(store Store) headPriority {
	return headPriority{claim: claim{store: store, name: priorityName}}
}

// begin precedes a change of the head. From time to time, it waits for the end of another server's claim. It does so
// even if the head lists no other server, because a new one must win a swap to be listed.
func (p *headPriority) begin(ctx context.Context) {
	p.changes++
	if p.changes >= changesPerCheck && time.Since(p.checkedAt) >= checkInterval {
		p.awaitNoClaim(ctx)
		p.changes, p.checkedAt = 0, time.Now()
	}
	p.claimAt = time.Now().Add(claimAfter)
}

// lost follows a compare-and-set that another server has won. It claims priority if the change has taken too long. If
// another server has it, it waits for that server instead.
func (p *headPriority) lost(ctx context.Context) {
	if time.Now().Before(p.claimAt) {
		return
	}
	p.end(ctx)
	switch err := p.claim.create(ctx); {
	case err == nil:
		p.claimAt = time.Now().Add(reclaimAfter)
	case errors.Is(err, ErrChanged):
		p.awaitNoClaim(ctx)
	}
}

// end releases this server's claim, if it has one.
func (p *headPriority) end(ctx context.Context) { p.claim.release(ctx) }

func (p *headPriority) awaitNoClaim(ctx context.Context) {
	p.claim.awaitAbsence(ctx, maxPriorityWait, retryMin)
}
