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

// HeadPriority exposes headPriority.
type HeadPriority = headPriority

// NewHeadPriority exposes newHeadPriority.
func NewHeadPriority(store Store) *HeadPriority { return new(newHeadPriority(store)) }

// Change calls swap until it wins, as a change of the head does.
func (p *headPriority) Change(ctx context.Context, swap func() (won bool), reread func()) {
	p.begin(ctx)
	defer p.end(ctx)
	for ctx.Err() == nil && !swap() {
		p.lost(ctx)
		reread()
	}
}
