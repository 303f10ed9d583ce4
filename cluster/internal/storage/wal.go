package storage

import (
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// walFiles preallocates a segment only if that leaves the log's reserve free. Otherwise the segment grows with its
// entries, so that it always fits, and the free space shows what the log can still take. raft-wal supports that for
// file systems without preallocation.
type walFiles struct {
	types.VFS
	freeBytes func() (n uint64, known bool)
}

// Create implements types.VFS.
func (f walFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if free, known := f.freeBytes(); known && free < logReserveBytes+size {
		size = 0
	}
	return f.VFS.Create(dir, name, size)
}

// walLog is a raft-wal log that hides entries deleted from its head. raft-wal v0.4.1 still returns them from the tail
// segment (state.go, getLog), but entries replaced by a snapshot must not be read again; see snapshotConsistentLog.
//
// It also masks entries; see maskEntry. A wal.Codec cannot do that: v0.4.1 does not reopen a log with a custom one.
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
	if err := l.WAL.GetLog(index, log); err != nil {
		return err
	}
	return unmaskEntry(log)
}

// StoreLog implements raft.LogStore.
func (l walLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It leaves the caller's entries unchanged.
func (l walLog) StoreLogs(logs []*raft.Log) error {
	masked := make([]*raft.Log, len(logs))
	for i, log := range logs {
		masked[i] = maskEntry(log)
	}
	return l.WAL.StoreLogs(masked)
}
