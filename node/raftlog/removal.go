package raftlog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

// Removal of expired sessions. A session is expired once the replicated clock passes its deadline, whether or not it is
// still stored. A mass expiry is cleaned up by entries without a new time or commands. They do not affect any read, so
// reads do not wait for them (cluster.ProposeInvisibleToReads).

const (
	// removalsPerSecond limits the removal rate to a tenth of a CPU on each node, at 4 µs per removal. Under load, a
	// million sessions take about a minute.
	removalsPerSecond = 25_000
	// Each removal entry deletes as many sessions as removalsPerSecond allows for the time since the previous entry,
	// within these bounds. An entry itself costs the cluster 3 ms of CPU time, regardless of its size.
	minRemovals, maxRemovals = 128, 1024
	// maxPause limits the pause between two removal entries.
	maxPause = 32 * time.Millisecond
)

// removeExpiredSessions writes log entries that delete expired sessions, one at a time, until none remain. In between
// it commits entries that advance the replicated clock. Readers wait for those while removal is behind, because it is
// then unknown whether further sessions have expired.
func (l *leader) removeExpiredSessions(ctx context.Context, epoch uint64) {
	for {
		clock := l.log.machine.ClockMS()
		deadline, exists := l.log.machine.NextDeadlineMS()
		now, leads := l.leaderTimeMS(epoch)
		if !leads || !exists || deadline > clock {
			return
		}
		untilTick := backlogTickInterval - time.Duration(now-clock)*time.Millisecond
		if untilTick <= 0 {
			if !l.commitLeaderTime(ctx, epoch) {
				return
			}
			continue
		}
		requests, started := l.requests.Load(), time.Now()
		if !l.proposeExpiredSessionRemoval(ctx, epoch, clock) {
			return
		}
		rest := l.pacer.nextPause(time.Since(started), l.requests.Load() != requests)
		if !l.pauseOrCommitLeaderTime(ctx, epoch, min(rest, untilTick)) {
			return
		}
	}
}

// pauseOrCommitLeaderTime pauses for d between two removal entries, or commits an entry that advances the replicated
// clock as soon as a reader needs one. It returns false if removal must stop.
func (l *leader) pauseOrCommitLeaderTime(ctx context.Context, epoch uint64, d time.Duration) bool {
	rest := time.NewTimer(d)
	defer rest.Stop()
	select {
	case <-rest.C:
		return true
	case <-l.kick:
		return l.commitLeaderTime(ctx, epoch)
	case <-ctx.Done():
		return false
	}
}

// proposeExpiredSessionRemoval writes one removal entry. It carries the current replicated clock, so time does not
// advance.
func (l *leader) proposeExpiredSessionRemoval(ctx context.Context, epoch uint64, clockMS int64) bool {
	l.log.metrics.removals.Inc()
	entry := batching.AppendEncodedExpiryEntry(nil, l.log.machine.FormatLevel(), clockMS, epoch,
		l.pacer.batchSize(time.Now()))
	return awaitProposal(ctx, l.log.cluster.ProposeInvisibleToReads(entry))
}

// removalPacer determines the size of removal entries and the pause after each. On an idle leader it
// barely pauses. Otherwise it leaves most of the time to other requests, and more as load grows. It estimates the load
// from how much longer an entry takes to commit than an uncontended one.
type removalPacer struct {
	baseline time.Duration // approximate latency of an uncontended entry; 0 = unknown
	last     time.Time     // time of the last batchSize call
}

const (
	// pauseFactor is the ratio of the pause to an entry's latency under load.
	pauseFactor = 3
	// minPause is the shortest pause under load, which keeps the number of entries low.
	minPause = 25 * time.Millisecond
	// baselineDecay raises the estimated uncontended commit latency by 1/baselineDecay per entry, so that a disk that has
	// become slower is not considered busy forever.
	baselineDecay = 64
)

// nextPause records an entry's latency and whether other requests arrived meanwhile, and returns the pause.
func (p *removalPacer) nextPause(took time.Duration, contended bool) time.Duration {
	took = max(took, time.Microsecond)
	p.baseline += p.baseline / baselineDecay
	if p.baseline == 0 || took < p.baseline {
		p.baseline = took
	}
	if !contended {
		return min(took/4, maxPause)
	}
	return min(max(pauseFactor*took+pauseFactor*(took-p.baseline), minPause), maxPause)
}

// batchSize returns how many sessions the next entry removes.
func (p *removalPacer) batchSize(now time.Time) int {
	since := now.Sub(p.last)
	p.last = now
	if since > time.Second { // removal has just started
		return minRemovals
	}
	return min(max(int(removalsPerSecond*since.Seconds()), minRemovals), maxRemovals)
}
