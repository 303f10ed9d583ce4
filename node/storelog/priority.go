package storelog

import (
	"context"
	"errors"
	"slices"
	"time"
)

// A server that loses a compare-and-set needs a read and a swap to try again, and the winner only another swap. So a
// busy server would starve one that is a little further from the store. The loser therefore creates the priority
// record, and the others pause until it is gone. Among many servers, the near ones need that record, too, and win the
// race for it. So a server that has lost for much longer creates a second one, which they rarely need.

const (
	priorityName = "priority"
	urgentName   = priorityName + "/urgent"
	// claimAfter is how long a server loses before it claims priority. Near servers resolve most conflicts sooner.
	claimAfter = 30 * time.Millisecond
	// urgentAfter is how long a server loses before its claims are urgent.
	urgentAfter = 200 * time.Millisecond
	// maxPriorityWait bounds the pause for a claim. A claim that lasts so long is deleted, because its server has failed.
	maxPriorityWait = 500 * time.Millisecond
	// reclaimAfter is when a server that still loses replaces its claim, which the others have deleted by then. A server
	// that is too slow to win at all thus takes at most half of their time.
	reclaimAfter = 2 * maxPriorityWait
	// A server looks for claims when both of these have passed, so that this costs one request for 16 writes. A conflict
	// replaces the changes: among many servers, each makes few, and a claim would take long to stop them all.
	changesPerCheck = 8
	checkInterval   = 20 * time.Millisecond
)

// headPriority is one writer's part in the priority protocol. For Log.priority, the caller holds Log.writing from begin
// to end.
type headPriority struct {
	normal, urgent claim // it holds at most one

	changes   int       // of the head since checkedAt
	checkedAt time.Time // of the last look for a claim

	claimAt  time.Time // from when a lost compare-and-set leads to a claim
	urgentAt time.Time // from when that is urgent
}

func newHeadPriority(store Store) headPriority {
	return headPriority{normal: claim{store: store, name: priorityName}, urgent: claim{store: store, name: urgentName}}
}

// begin precedes a change of the head. From time to time, it waits for the end of another server's claim. It does so
// even if the head lists no other server, because a new one must win a swap to be listed.
func (p *headPriority) begin(ctx context.Context) {
	p.changes++
	if p.changes >= changesPerCheck && time.Since(p.checkedAt) >= checkInterval {
		p.awaitNoClaims(ctx)
		p.changes, p.checkedAt = 0, time.Now()
	}
	p.claimAt, p.urgentAt = time.Now().Add(claimAfter), time.Now().Add(urgentAfter)
}

// lost follows a compare-and-set that another server has won. It claims priority if the change has taken too long. If
// another server has it, it waits for that server instead.
func (p *headPriority) lost(ctx context.Context) {
	p.changes = changesPerCheck
	if time.Now().Before(p.claimAt) {
		return
	}
	p.end(ctx)
	wanted := &p.normal
	if p.isUrgent() {
		wanted = &p.urgent
	}
	switch err := wanted.create(ctx); {
	case err == nil:
		p.claimAt = time.Now().Add(reclaimAfter)
	case errors.Is(err, ErrChanged):
		awaitNoClaim(ctx, wanted)
		if !p.isUrgent() {
			awaitNoClaim(ctx, &p.urgent)
		}
	}
}

// end releases this server's claim, if it has one.
func (p *headPriority) end(ctx context.Context) {
	p.normal.release(ctx)
	p.urgent.release(ctx)
}

func (p *headPriority) isUrgent() bool { return !time.Now().Before(p.urgentAt) }

// awaitNoClaims takes one request if there is no claim.
func (p *headPriority) awaitNoClaims(ctx context.Context) {
	records, _, err := p.normal.store.Get(ctx, priorityName, urgentName)
	if err == nil && slices.ContainsFunc(records, func(r Record) bool { return r.Version != "" }) {
		awaitNoClaim(ctx, &p.normal)
		awaitNoClaim(ctx, &p.urgent)
	}
}

func awaitNoClaim(ctx context.Context, c *claim) { c.awaitAbsence(ctx, maxPriorityWait, retryMin) }
