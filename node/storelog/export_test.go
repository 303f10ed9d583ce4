package storelog

import "context"

// Compact runs a compaction as if this server had found one due.
func (l *Log) Compact(ctx context.Context) error {
	if !l.snapshots.writing.Swap(true) {
		defer l.snapshots.writing.Store(false)
	}
	return l.compact(ctx)
}
