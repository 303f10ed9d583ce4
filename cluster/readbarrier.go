package cluster

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// readBarrier tracks the last committed entry that reads must wait for. It skips maintenance entries, which do not
// affect any read (see ProposeInvisibleToReads), so that reads on a slow node do not wait for that work.
type readBarrier struct {
	// The apply goroutine writes lastVisible before scanned, so a reader that loads scanned first sees a lastVisible that
	// covers it.
	lastVisible atomic.Uint64 // the last entry that is not maintenance
	scanned     atomic.Uint64 // the last entry
}

// recordCommittedEntries records committed entries before they are applied.
func (r *readBarrier) recordCommittedEntries(logs []*raft.Log) {
	for _, l := range logs {
		if !isInvisibleToReads(l) && l.Index > r.lastVisible.Load() {
			r.lastVisible.Store(l.Index)
		}
	}
	r.markReadVisibilityKnownUpTo(logs[len(logs)-1].Index)
}

// recordSnapshot makes reads wait for a snapshot at index, because it may contain entries that affect them.
func (r *readBarrier) recordSnapshot(index uint64) {
	r.lastVisible.Store(max(index, r.lastVisible.Load()))
	r.markReadVisibilityKnownUpTo(index)
}

func (r *readBarrier) markReadVisibilityKnownUpTo(index uint64) {
	r.scanned.Store(max(index, r.scanned.Load()))
}

// indexReadsMustAwait returns the last index up to commit that a read must wait for. Entries that
// recordCommittedEntries has not seen yet are assumed to affect reads.
func (r *readBarrier) indexReadsMustAwait(commit uint64) uint64 {
	if commit > r.scanned.Load() {
		return commit
	}
	return min(commit, r.lastVisible.Load())
}

func isInvisibleToReads(l *raft.Log) bool {
	return l.Type == raft.LogCommand && len(l.Data) > 0 && l.Data[0] == kindMaintenance
}
