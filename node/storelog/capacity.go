package storelog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// minReserveBytes is the reserve of an empty log: room for eight entries of the largest size.
	minReserveBytes = 8 * maxPlaintextBytes
	// nearlyFullReserves is the free memory, in multiples of the reserve, below which snapshots are written early. One
	// multiple is for the snapshot, one for the entries appended meanwhile, and one is the reserve itself.
	nearlyFullReserves = 3
	// trimDelayPolls is how many poll intervals idle servers get to read the entries before the newest snapshot.
	trimDelayPolls = 2
)

// reserveBytes returns the memory that is kept free for the next snapshot, which may be a quarter larger than the last.
func reserveBytes(h *logHead) int64 { return h.Snapshot.Bytes + h.Snapshot.Bytes/4 + minReserveBytes }

// isStoreFull reports whether only the reserve is left, so that commands that add data are rejected.
func (l *Log) isStoreFull() bool {
	h := l.known.Load()
	return h != nil && l.store.FreeBytes() < reserveBytes(h)
}

// CheckSpace implements core.Log.
func (l *Log) CheckSpace() error {
	if l.isStoreFull() {
		return errStoreFull()
	}
	return nil
}

func (l *Log) isStoreNearlyFull() bool {
	return l.store.FreeBytes() < nearlyFullReserves*reserveBytes(l.known.Load())
}

// isFullStoreRetryDue reports whether the store, or a flow's share of it, is full and the pause after the last
// compaction is over.
func (l *Log) isFullStoreRetryDue() bool {
	isFull := l.isStoreFull() || l.shares.IsExceeded()
	return isFull && int64(l.config.Monotonic()) >= l.snapshots.fullRetryAt.Load()
}

func errStoreFull() error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: contract.ErrNoSpace,
		Message: "the store is full, so nothing new can be stored; reads and deletions still work; raise its memory limit",
	}
}

// reportFullStore logs when the store becomes full, and when it has room again.
func (l *Log) reportFullStore() {
	full := l.isStoreFull()
	switch {
	case full && !l.reportedFull:
		l.logger.Error("the store is full; rejecting logins and new data; raise its memory limit if this persists",
			"free_bytes", l.store.FreeBytes(), "reserve_bytes", reserveBytes(l.known.Load()))
	case !full && l.reportedFull:
		l.logger.Info("the store has free memory again; accepting new data")
	}
	l.reportedFull = full
}

func (l *Log) isTrimDue(h *logHead) bool {
	if l.isStoreNearlyFull() && h.Previous.ID != h.Snapshot.ID {
		return true
	}
	return l.isFullStoreRetryDue()
}

// trimIfDue frees memory in a nearly full store. It deletes the previous snapshot and the entries up to the newest one,
// which only lagging servers need, and all orphaned records.
func (l *Log) trimIfDue(ctx context.Context) error {
	h := l.known.Load()
	if !l.isTrimDue(h) {
		return nil
	}
	sleep(ctx, trimDelayPolls*l.config.Poll)
	var old snapshotRef
	trimmed, err := l.updateHead(ctx, func(next *logHead) bool {
		old, next.Previous = next.Previous, next.Snapshot
		return next.Snapshot.ID == h.Snapshot.ID && old.ID != h.Snapshot.ID
	})
	if err != nil {
		return err
	}
	if !trimmed && !l.isStoreFull() {
		return nil
	}
	if err := l.deleteObsoleteRecords(ctx, old); err != nil {
		return err
	}
	return l.sweepOrphanRecords(ctx)
}
