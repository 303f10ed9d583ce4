package raftlog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
)

const (
	// tickInterval is the minimum interval between entries that only advance time.
	tickInterval = 100 * time.Millisecond
	// backlogTickInterval replaces tickInterval during a removal backlog. It is longer, because readers wait for these
	// entries.
	backlogTickInterval = 3 * tickInterval
	// maxOverdue is how far leader time may pass a deadline before a reader waits for the replicated clock to catch up. It
	// stays below the one second that G4 allows. It exceeds backlogTickInterval by enough to commit an entry on a busy
	// disk; otherwise every reader would wait during a removal backlog.
	maxOverdue = 600 * time.Millisecond
)

// tickLoop writes an entry that advances time whenever a deadline is due and no other entry has passed it, and then
// removes the remaining expired sessions.
func (l *leader) tickLoop(ctx context.Context, epoch uint64) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-l.kick:
		case <-ctx.Done():
			return
		}
		if l.isExpiryDue(epoch) && l.tickOnce(ctx, epoch) {
			l.removeExpired(ctx, epoch)
		}
	}
}

// isExpiryDue reports whether leader time has passed the deadline of a stored session.
func (l *leader) isExpiryDue(epoch uint64) bool {
	now, ok := l.leaderTimeMS(epoch)
	deadline, exists := l.log.machine.NextDeadlineMS()
	return ok && exists && deadline <= now
}

// tickOnce commits leader time to the log.
func (l *leader) tickOnce(ctx context.Context, epoch uint64) bool {
	proposal, ok := l.proposeWithTime(epoch, nil)
	if !ok {
		return false
	}
	l.log.metrics.ticks.Inc()
	return awaitProposal(ctx, proposal)
}

func awaitProposal(ctx context.Context, proposal *cluster.Proposal) bool {
	select {
	case <-proposal.Done():
		return proposal.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// awaitOverdueExpiries waits until the replicated clock has passed every deadline that is overdue by more than
// maxOverdue, for example after an election. No reader then sees a session for longer than G4 allows.
func (l *leader) awaitOverdueExpiries(ctx context.Context, nowMS int64) error {
	limit := nowMS - maxOverdue.Milliseconds()
	if l.log.machine.ClockMS() < limit { // committed but unapplied entries may hold past deadlines
		if err := l.log.cluster.WaitApplied(ctx, l.log.cluster.CommitIndex()); err != nil {
			return err
		}
	}
	for {
		if l.noDeadlineBefore(limit) {
			return nil
		}
		select {
		case l.kick <- struct{}{}:
		default:
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// isExpiryCaughtUp reports whether catchUp has nothing to wait for.
func (l *leader) isExpiryCaughtUp(nowMS int64) bool {
	limit, commit := nowMS-maxOverdue.Milliseconds(), l.log.cluster.CommitIndex()
	return l.log.machine.ClockMS() >= limit || l.log.cluster.AppliedIndex() >= commit && l.noDeadlineBefore(limit)
}

// noDeadlineBefore reports whether the replicated clock has passed every deadline up to limit.
func (l *leader) noDeadlineBefore(limit int64) bool {
	deadline, exists := l.log.machine.NextDeadlineMS()
	return !exists || deadline > limit || l.log.machine.ClockMS() >= limit
}
