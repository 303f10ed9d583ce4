package raftlog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
)

const (
	// tickInterval is the minimum interval between entries that only advance time.
	tickInterval = 100 * time.Millisecond
	// backlogTickInterval replaces tickInterval while expired sessions are waiting to be removed. It is longer, because
	// readers must wait for each entry that advances time.
	backlogTickInterval = 3 * tickInterval
	// maxOverdue is how far leader time may pass a session's deadline before a reader waits for the replicated clock to
	// catch up. It stays below the one second of late expiry that docs/guarantees.md (G4) allows. It exceeds
	// backlogTickInterval by enough to commit an entry on a busy disk; otherwise every reader would wait during a mass
	// expiry.
	maxOverdue = 600 * time.Millisecond
	// fullDiskTickDelay is how long a deadline waits for its entry while no quorum has disk space. These entries are in no
	// caller's share of the reserve. With tickInterval and a commit, it stays within maxOverdue.
	fullDiskTickDelay = 400 * time.Millisecond
)

// expiryTickLoop writes an entry that advances time whenever a deadline is due and no other entry has passed it, and
// then removes the remaining expired sessions.
func (l *leader) expiryTickLoop(ctx context.Context, epoch uint64) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-l.kick:
		case <-ctx.Done():
			return
		}
		if l.isExpiryDue(epoch) && l.commitLeaderTime(ctx, epoch) {
			l.removeExpiredSessions(ctx, epoch)
		}
	}
}

// isExpiryDue reports whether leader time has passed the deadline of a stored session, on nearly full disks by
// fullDiskTickDelay.
func (l *leader) isExpiryDue(epoch uint64) bool {
	now, ok := l.leaderTimeMS(epoch)
	deadline, exists := l.log.machine.NextDeadlineMS()
	if l.log.checkQuorumHasSpace() != nil {
		now -= fullDiskTickDelay.Milliseconds()
	}
	return ok && exists && deadline <= now
}

// commitLeaderTime commits leader time to the log.
func (l *leader) commitLeaderTime(ctx context.Context, epoch uint64) bool {
	proposal, ok := l.proposeWithLeaderTime(epoch, nil)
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

// awaitOverdueExpiries waits until the replicated clock has passed every session deadline that is overdue by more than
// maxOverdue, for example after an election. Readers then never see an expired session for longer than
// docs/guarantees.md (G4) allows.
func (l *leader) awaitOverdueExpiries(ctx context.Context, nowMS int64) error {
	limit := nowMS - maxOverdue.Milliseconds()
	if l.log.machine.ClockMS() < limit { // committed but unapplied entries may hold past deadlines
		if err := l.log.cluster.WaitApplied(ctx, l.log.cluster.CommitIndex()); err != nil {
			return err
		}
	}
	for {
		if l.hasPassedAllExpiriesUpTo(limit) {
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

// hasPassedAllExpiriesUpTo reports whether the replicated clock has passed every deadline up to limit.
func (l *leader) hasPassedAllExpiriesUpTo(timeMS int64) bool {
	deadline, exists := l.log.machine.NextDeadlineMS()
	return !exists || deadline > timeMS || l.log.machine.ClockMS() >= timeMS
}
