package storelog

import "context"

// Compact runs a compaction as if this server had found one due.
func (l *Log) Compact(ctx context.Context) error { return l.compact(ctx) }
