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
