package storelog

import (
	"context"
	"strings"
)

// sweepPage is how many records a sweep reads at once: at most 4 MiB.
const sweepPage = 16

// deleteEntries deletes the applied entries up to a number. A server that lags behind them reloads from a snapshot.
func (l *Log) deleteEntries(ctx context.Context, upTo uint64) {
	l.applying.Lock()
	old := l.position.removeEntriesUpTo(upTo)
	l.applying.Unlock()
	for _, s := range old {
		if ctx.Err() != nil {
			return
		}
		_ = l.store.Delete(ctx, entryRecordName(s.id), s.version) // the rest is left to the sweep
	}
}

// deleteSnapshotParts deletes a snapshot that nothing refers to any more.
func (l *Log) deleteSnapshotParts(ctx context.Context, ref snapshotRef) {
	for part := range ref.Parts {
		records, _, err := l.store.Get(ctx, snapshotPartName(ref.ID, part))
		if err != nil {
			return // the rest is left to the sweep
		}
		if records[0].Version != "" {
			_ = l.store.Delete(ctx, records[0].Name, records[0].Version)
		}
	}
}

// sweepOrphanRecordsIfDue deletes orphaned records if no server has done so within the interval Config.Sweep.
func (l *Log) sweepOrphanRecordsIfDue(ctx context.Context) error {
	now := l.clock.nowMS()
	due, err := l.updateHead(ctx, func(next *logHead) bool {
		if now-next.SweptMS < l.config.Sweep.Milliseconds() {
			return false
		}
		next.SweptMS = now
		return true
	})
	if !due {
		return err
	}
	return l.sweepOrphanRecords(ctx)
}

// sweepOrphanRecords deletes orphaned records: uncommitted entries and snapshot parts of servers that stopped midway.
func (l *Log) sweepOrphanRecords(ctx context.Context) error {
	for after := ""; ; {
		page, next, err := l.store.Scan(ctx, after, sweepPage)
		if err != nil {
			return err
		}
		// Read the head after the records: a snapshot in progress is registered in the head before its first part exists.
		h, err := l.readHead(ctx)
		if err != nil {
			return err
		}
		for _, r := range page {
			if isOrphanRecord(h, r) {
				l.metrics.swept.Inc()
				_ = l.store.Delete(ctx, r.Name, r.Version) // the next sweep retries
			}
		}
		if after = next; after == "" {
			return nil
		}
	}
}

// isOrphanRecord reports whether a record is unused according to a head that was read after it.
func isOrphanRecord(h *logHead, r Record) bool {
	if rest, found := strings.CutPrefix(r.Name, "part/"); found {
		id, _, _ := strings.Cut(rest, "/")
		return id != h.Snapshot.ID && id != h.Previous.ID && id != h.Writing.ID
	}
	if !strings.HasPrefix(r.Name, "entry/") {
		return false
	}
	// An entry is committed within maxInterleaved entries of being written, or never.
	e, err := decodeEntry(r)
	return err == nil && e.after+1+maxInterleaved <= h.Previous.Number
}
