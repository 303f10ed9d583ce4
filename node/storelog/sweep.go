package storelog

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// sweepPage is how many records a sweep reads at once: at most 4 MiB.
const sweepPage = 16

// publishedMarkerName names a record that exists only in a store whose head has referred to the snapshot.
func publishedMarkerName(snapshot string) string { return "part/" + snapshot + "/published" }

// readHeadForDeletion reads the head and returns a condition for deleting records that this head does not need. The
// condition fails after a failover to a replica that lacks the head's snapshot, and so still needs those records.
func (l *Log) readHeadForDeletion(ctx context.Context) (*logHead, WriteOption, error) {
	priority := newHeadPriority(l.store)
	priority.begin(ctx)
	defer priority.end(l.ctx)
	for {
		h, err := l.readHead(ctx)
		if err != nil {
			return nil, nil, err
		}
		marker := Record{Name: publishedMarkerName(h.Snapshot.ID)}
		_, err = l.store.Put(ctx, marker.Name, []byte{1}, "", Require(Record{Name: headName, Version: h.version}),
			IgnoreMemoryLimit)
		if !errors.Is(err, ErrChanged) {
			return h, Require(marker), err
		}
		if found, _, err := l.store.Get(ctx, marker.Name); err != nil || found[0].Version != "" {
			return h, Require(marker), err
		}
		priority.lost(ctx)
	}
}

// deleteObsoleteRecords deletes the applied entries up to the previous snapshot, and the snapshot old unless the head
// refers to it. A server that lags behind these entries reloads from a snapshot.
func (l *Log) deleteObsoleteRecords(ctx context.Context, old snapshotRef) error {
	h, published, err := l.readHeadForDeletion(ctx)
	if err != nil {
		return err
	}
	l.applying.Lock()
	entries := l.position.removeEntriesUpTo(h.Previous.Number)
	l.applying.Unlock()
	for _, e := range entries {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		pauseIfThrottled(ctx, l.store, e.bytes)
		_ = l.store.Delete(ctx, entryRecordName(e.id), e.version, published) // the rest is left to the sweep
	}
	if old.ID != "" && old.ID != h.Snapshot.ID && old.ID != h.Previous.ID {
		l.deleteSnapshotParts(ctx, old, published)
	}
	return nil
}

// deleteSnapshotParts deletes a snapshot that nothing refers to any more.
func (l *Log) deleteSnapshotParts(ctx context.Context, ref snapshotRef, options ...WriteOption) {
	for _, part := range append(ref.parts(), Record{Name: publishedMarkerName(ref.ID)}) {
		records, _, err := l.store.Get(ctx, part.Name)
		if err != nil {
			return // the rest is left to the sweep
		}
		if records[0].Version != "" {
			pauseIfThrottled(ctx, l.store, int64(len(records[0].Value)))
			_ = l.store.Delete(ctx, part.Name, records[0].Version, options...)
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
		var published WriteOption
		if err == nil && slices.ContainsFunc(page, func(r Record) bool { return isOrphanRecord(h, r) }) {
			h, published, err = l.readHeadForDeletion(ctx)
		}
		if err != nil {
			return err
		}
		for _, r := range page {
			if isOrphanRecord(h, r) {
				l.metrics.swept.Inc()
				_ = l.store.Delete(ctx, r.Name, r.Version, published) // the next sweep retries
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
