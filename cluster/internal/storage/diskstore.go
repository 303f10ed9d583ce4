package storage

import (
	"time"

	"github.com/hashicorp/raft"
)

// guardedLogStore is a raft.LogStore whose writes go through a disk. Reads are forwarded directly.
type guardedLogStore struct {
	raft.LogStore
	disk  *diskGuard
	stats *statsRecorder
}

// StoreLog implements raft.LogStore.
func (l *guardedLogStore) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. The entries must stay unchanged even after an error: a hung write still reads
// them.
func (l *guardedLogStore) StoreLogs(logs []*raft.Log) error {
	start := time.Now()
	if err := l.disk.write(OpAppend, func() error { return l.LogStore.StoreLogs(logs) }); err != nil {
		return err
	}
	l.stats.recordAppend(logs, time.Since(start))
	return nil
}

// DeleteRange implements raft.LogStore.
func (l *guardedLogStore) DeleteRange(first, last uint64) error {
	return l.disk.write(OpDelete, func() error { return l.LogStore.DeleteRange(first, last) })
}

// guardedStableStore is a raft.StableStore whose writes go through a disk. Reads are forwarded directly.
type guardedStableStore struct {
	raft.StableStore
	disk *diskGuard
}

// Set implements raft.StableStore.
func (s *guardedStableStore) Set(key, value []byte) error {
	return s.disk.write(OpState, func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *guardedStableStore) SetUint64(key []byte, value uint64) error {
	return s.disk.write(OpState, func() error { return s.StableStore.SetUint64(key, value) })
}
