package storelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// snapshotClaimTimeout is how long a snapshot may make no progress before another server starts its own.
	snapshotClaimTimeout = 10 * time.Minute
	// claimSilenceLimit ends the claim of a crashed server earlier. Without a snapshot, callers soon fill their shares of
	// a small store. It allows for several missed heartbeats.
	claimSilenceLimit = 5 * claimHeartbeatInterval
	// backoffFactor is the pause after a compaction that failed or left the store full, as a multiple of its duration.
	backoffFactor = 4
	// workPerLogByte converts Config.SnapshotBytes into a threshold for the work of transactions, in nanoseconds. With the
	// default of 16 MiB, a restart replays about 4 s of such work.
	workPerLogByte = 256
	// workPerSnapshotByte raises that threshold for a large state, to about a minute for each GiB, as with Raft.
	workPerSnapshotByte = 64
	// partsPerRead is the number of snapshot parts per read request.
	partsPerRead = 8
)

// localSnapshotState is this server's snapshot state.
type localSnapshotState struct {
	writing     atomic.Bool
	bytes       atomic.Int64 // size of the entries applied since the newest snapshot
	work        atomic.Int64 // their fsm.ApplyResult.Work
	stateGrowth atomic.Int64 // their appliedEntry.stateGrowth
	// fullRetryAt is the monotonic time before which a full store alone is no reason to compact again.
	fullRetryAt atomic.Int64
}

func (s *localSnapshotState) count(e appliedEntry) {
	s.bytes.Add(e.bytes)
	s.work.Add(int64(e.work))
	s.stateGrowth.Add(e.stateGrowth)
}

// isSnapshotDue reports whether h, which this server has applied, needs a new snapshot that no other server is writing.
func (l *Log) isSnapshotDue(h *logHead) bool {
	return l.needsSnapshot(h) && (!l.isOtherServerWritingSnapshot(h) || l.isSnapshotWriterSilent(h))
}

// isSnapshotWriterSilent reports whether the server with the claim has stopped its heartbeats. The repair of a gap does
// not rely on them.
func (l *Log) isSnapshotWriterSilent(h *logHead) bool {
	at := slices.IndexFunc(h.Servers, func(s serverRecord) bool { return s.ID == h.Writing.Server })
	if at < 0 || h.Gap {
		return false
	}
	silenceMS := l.clock.nowMS() - max(h.Servers[at].SeenMS, h.Writing.SinceMS)
	return silenceMS > (claimSilenceLimit + l.config.Poll).Milliseconds()
}

// needsSnapshot reports whether the log has a gap, has grown enough since its snapshot, or must free memory. It
// also does if much of the snapshot has been deleted, which each new server would otherwise load.
func (l *Log) needsSnapshot(h *logHead) bool {
	entries, bytes := h.Number-h.Snapshot.Number, l.snapshots.bytes.Load()
	switch {
	case h.Gap:
		return true
	case h.Writing.Process == l.process: // a failed attempt has left its claim, for which the other servers wait
		return true
	case entries >= l.config.SnapshotEntries, bytes >= max(l.config.SnapshotBytes, h.Snapshot.Bytes):
		return true
	case l.snapshots.work.Load() >= max(workPerLogByte*l.config.SnapshotBytes, workPerSnapshotByte*h.Snapshot.Bytes):
		return true
	case -l.snapshots.stateGrowth.Load() >= max(l.config.SnapshotBytes, h.Snapshot.Bytes/2):
		return true
	case l.isStoreNearlyFull() && bytes >= reserveBytes(h)-h.Snapshot.Bytes:
		return true
	default:
		return entries > 0 && l.isFullStoreRetryDue()
	}
}

// compactIfDue starts to write a snapshot, or to free memory in a nearly full store, if that is due.
func (l *Log) compactIfDue() {
	if h := l.known.Load(); !l.isSnapshotDue(h) && !l.isTrimDue(h) {
		return
	}
	if l.snapshots.writing.Swap(true) {
		return
	}
	l.background.Go(func() {
		defer l.snapshots.writing.Store(false)
		began := l.config.Monotonic()
		err := errors.Join(l.compact(l.ctx), l.trimIfDue(l.ctx))
		pause := l.compactionBackoff(l.config.Monotonic() - began)
		l.snapshots.fullRetryAt.Store(int64(l.config.Monotonic() + pause))
		if err != nil && l.ctx.Err() == nil {
			l.logger.Warn("failed to write a snapshot, so the log in the store keeps growing; retrying", slog.Any("error", err))
			sleep(l.ctx, pause)
		}
	})
}

// compactionBackoff returns the wait after an attempt of the given duration, so that retries do not overload the store.
func (l *Log) compactionBackoff(attempt time.Duration) time.Duration {
	if l.isApplicationPausedForRetry() {
		return time.Second
	}
	return max(time.Second, backoffFactor*attempt)
}

// isApplicationPausedForRetry reports whether an application can write again only after this server's next snapshot.
func (l *Log) isApplicationPausedForRetry() bool { return l.machine.OverrunningApplication() != "" }

// isOtherServerWritingSnapshot reports whether another server is writing a snapshot. The claim of a server that has
// left or given up does not count.
func (l *Log) isOtherServerWritingSnapshot(h *logHead) bool {
	w := h.Writing
	switch {
	case w.ID == "", w.Process == l.process, w.Server == l.self.ID && w.SinceMS < l.clock.firstObservedTimeMS():
		return false
	case len(h.Servers) < maxServers && !slices.ContainsFunc(h.Servers,
		func(s serverRecord) bool { return s.ID == w.Server }):
		return false
	}
	return l.clock.nowMS()-w.SinceMS < snapshotClaimTimeout.Milliseconds()
}

// compact writes a snapshot if one is due, and deletes what the previous one made obsolete. The steps, and the effect
// of a crash after each:
//
//  1. Put a claim into the head. Other servers wait for claimSilenceLimit.
//  2. Write the parts. Nothing refers to them, so they are swept.
//  3. Swap the head if it still has the claim and all parts exist. The new snapshot is in effect.
//  4. Delete the entries up to the previous snapshot and the parts of the one before it. The rest is swept.
func (l *Log) compact(ctx context.Context) error {
	id := newID()
	claimed, err := l.updateHead(ctx, func(next *logHead) bool {
		// Another server may just have finished a snapshot. A second one would delete the entries that others still read.
		if !l.isSnapshotDue(next) {
			return false
		}
		next.Writing = snapshotClaim{ID: id, Server: l.self.ID, Process: l.process, SinceMS: l.clock.nowMS()}
		return true
	})
	if !claimed {
		return err
	}
	ref, history, err := l.writeSnapshot(ctx, newClaimRenewingStore(l, id), id)
	if errors.Is(err, errClaimLost) {
		return nil
	} else if err != nil {
		if !l.isApplicationPausedForRetry() {
			l.releaseSnapshotClaim(ctx, id)
		}
		return err
	}
	var old snapshotRef
	published, err := l.updateHead(ctx, func(next *logHead) bool {
		if next.Writing.ID != id || next.History != history {
			return false
		}
		old = next.Previous
		next.Previous = next.Snapshot
		next.Snapshot = ref
		next.Writing = snapshotClaim{}
		next.Gap = false
		return true
	}, ref.parts()...)
	if !published {
		if err == nil || needsRepair(err) { // otherwise the head may refer to the parts
			l.deleteSnapshotParts(ctx, ref)
		}
		return err
	}
	l.metrics.snapshots.Inc()
	if err := l.deleteObsoleteRecords(ctx, old); err != nil {
		return err
	}
	return l.sweepOrphanRecordsIfDue(ctx)
}

// writeSnapshot writes the current state as parts, and then calls Hooks.Snapshot. After an error it deletes the parts,
// unless ctx is done.
func (l *Log) writeSnapshot(ctx context.Context, store Store, id string) (ref snapshotRef, history string, err error) {
	l.applying.Lock()
	ref, history = snapshotRef{ID: id, Number: l.position.number, Entry: l.position.id}, l.ID()
	state := l.machine.PacedSnapshot()
	l.applying.Unlock()
	defer state.Release()
	w := &snapshotPartWriter{ctx: ctx, store: store, ref: &ref}
	if _, err = state.WriteTo(w); err == nil {
		err = w.flush()
	}
	if err != nil {
		ref.Parts++ // the failed part may have been written
		l.deleteSnapshotParts(ctx, ref)
		return ref, history, fmt.Errorf("write snapshot: %w", err)
	}
	state.Release() // the hook can block
	l.hooks.Snapshot(ref.Number)
	return ref, history, nil
}
