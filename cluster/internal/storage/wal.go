package storage

import (
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// walLog is a raft-wal log that hides entries deleted from its head. raft-wal v0.4.1 still returns them from the tail
// segment (state.go, getLog), but entries replaced by a snapshot must not be read again; see snapshotConsistentLog.
type walLog struct{ *wal.WAL }

// GetLog implements raft.LogStore.
func (l walLog) GetLog(index uint64, log *raft.Log) error {
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	if first == 0 || index < first {
		return raft.ErrLogNotFound
	}
	return l.WAL.GetLog(index, log)
}
