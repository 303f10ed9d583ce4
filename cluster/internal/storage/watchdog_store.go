package storage

import (
	"time"

	"github.com/hashicorp/raft"
)

// watchdogLogStore is a raft.LogStore whose writes go through diskWriteWatchdog, which stops the node if one fails or
// hangs. Reads are forwarded directly.
type watchdogLogStore struct {
	raft.LogStore
	watchdog *diskWriteWatchdog
	stats    *statsRecorder
}

// StoreLog implements raft.LogStore.
func (l *watchdogLogStore) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. The entries must stay unchanged even after an error: a hung write still reads
// them.
func (l *watchdogLogStore) StoreLogs(logs []*raft.Log) error {
	start := time.Now()
	if err := l.watchdog.write(OpAppend, func() error { return l.LogStore.StoreLogs(logs) }); err != nil {
		return err
	}
	l.stats.recordAppend(logs, time.Since(start))
	return nil
}

// DeleteRange implements raft.LogStore.
func (l *watchdogLogStore) DeleteRange(first, last uint64) error {
	return l.watchdog.write(OpDelete, func() error { return l.LogStore.DeleteRange(first, last) })
}

// watchdogStableStore is a raft.StableStore whose writes go through diskWriteWatchdog, which stops the node if one
// fails or hangs. Reads are forwarded directly.
type watchdogStableStore struct {
	raft.StableStore
	watchdog *diskWriteWatchdog
}

// Set implements raft.StableStore.
func (s *watchdogStableStore) Set(key, value []byte) error {
	return s.watchdog.write(OpState, func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *watchdogStableStore) SetUint64(key []byte, value uint64) error {
	return s.watchdog.write(OpState, func() error { return s.StableStore.SetUint64(key, value) })
}
