package storelog

import "context"

// Compact runs a compaction as if this server had found one due.
func (l *Log) Compact(ctx context.Context) error {
	if !l.snapshots.writing.Swap(true) {
		defer l.snapshots.writing.Store(false)
	}
	return l.compact(ctx)
}

// ClaimSnapshot leaves a claim in the head, like a compaction that could not publish its snapshot.
func (l *Log) ClaimSnapshot(ctx context.Context) error {
	_, err := l.updateHead(ctx, func(next *logHead) bool {
		next.Writing = snapshotClaim{ID: newID(), Server: l.self.ID, Process: l.process, SinceMS: l.clock.nowMS()}
		return true
	})
	return err
}
