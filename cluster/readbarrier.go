package cluster

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// readBarrier tracks the last committed entry that reads must wait for. It skips maintenance entries, which do not
// affect any read (see ProposeMaintenance), so that reads on a slow node do not wait for that work.
type readBarrier struct {
	// The apply goroutine writes lastVisible before scanned, so a reader that loads scanned first sees a lastVisible that
	// covers it.
	lastVisible atomic.Uint64 // the last entry that is not maintenance
	scanned     atomic.Uint64 // the last entry
}

// recordCommitted records committed entries before they are applied.
func (r *readBarrier) recordCommitted(logs []*raft.Log) {
	for _, l := range logs {
		if !isMaintenance(l) && l.Index > r.lastVisible.Load() {
			r.lastVisible.Store(l.Index)
		}
	}
	r.markScanned(logs[len(logs)-1].Index)
}

// recordSnapshot records a snapshot, which may contain any kind of entry.
func (r *readBarrier) recordSnapshot(index uint64) {
	r.lastVisible.Store(max(index, r.lastVisible.Load()))
	r.markScanned(index)
}

func (r *readBarrier) markScanned(index uint64) { r.scanned.Store(max(index, r.scanned.Load())) }

// requiredIndex returns the last index up to commit that a read must wait for. Entries not yet scanned count as
// visible.
func (r *readBarrier) requiredIndex(commit uint64) uint64 {
	if commit > r.scanned.Load() {
		return commit
	}
	return min(commit, r.lastVisible.Load())
}

func isMaintenance(l *raft.Log) bool {
	return l.Type == raft.LogCommand && len(l.Data) > 0 && l.Data[0] == kindMaintenance
}
