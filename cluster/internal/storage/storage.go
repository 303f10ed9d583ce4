// Package storage persists a Raft node's log, term, vote and snapshots. It wraps HashiCorp's stores in decorators that
// work around known bugs, which DESIGN.md lists. It knows nothing of the cluster.
package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Storage is a node's open data directory. It is safe for concurrent use and must outlive the raft.Raft that uses it.
type Storage struct {
	watchdog  *diskWriteWatchdog
	backends  *backendStores
	log       *snapshotConsistentLog
	stable    *voteStore
	snapshots *snapshotStore
	trigger   *SnapshotTrigger
	stats     *statsRecorder
	space     *spaceMeter
}

// Open opens a data directory, creating it if necessary. It may take seconds, to recover the log and to wait for
// another process to release the directory. ErrInUse, ErrLogKindMismatch, ErrCorruptVote and ErrDamaged require
// operator action.
func Open(cfg Config) (*Storage, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	if err := prepareDir(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	unlock, err := lockDir(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	defer unlock()
	if err := reencryptIfNeeded(cfg); err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	s, err := openLockedDir(cfg)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	return s, nil
}

// openLockedDir opens a data directory whose lock the caller holds.
func openLockedDir(cfg Config) (*Storage, error) {
	backends, err := openBackendStores(cfg)
	if err != nil {
		return nil, err
	}
	s, err := newStorageFromBackends(cfg, backends)
	if err != nil {
		return nil, errors.Join(err, backends.Close())
	}
	return s, nil
}

// newStorageFromBackends wraps the library's stores in this package's decorators. From raft downward, the log passes
// through snapshotFallbackLog, snapshotConsistentLog, logCache, watchdogLogStore and encryptedLog.
func newStorageFromBackends(cfg Config, stores *backendStores) (*Storage, error) {
	s := &Storage{
		backends: stores, watchdog: newDiskWriteWatchdog(cfg.WriteTimeout, cfg.Fatal, cfg.Faults), space: newSpaceMeter(cfg),
	}
	s.trigger = newSnapshotTrigger(cfg, s.space)
	s.stats = &statsRecorder{trigger: s.trigger}
	watched := &watchdogLogStore{LogStore: encryptedLog{stores.log, cfg.Keys}, watchdog: s.watchdog, stats: s.stats}
	s.log = &snapshotConsistentLog{LogStore: newLogCache(watched), deletesInSteps: cfg.LogStore == LogStoreBoltDB}
	var err error
	if s.stable, err = openVoteStore(&watchdogStableStore{StableStore: stores.stable, watchdog: s.watchdog}); err != nil {
		return nil, err
	}
	if s.snapshots, err = openSnapshotStore(cfg, s); err != nil {
		return nil, err
	}
	if err := s.trigger.measureExistingLog(s.log); err != nil {
		return nil, err
	}
	return s, syncDir(cfg.Dir)
}

// LogStore returns raft's log store.
func (s *Storage) LogStore() raft.LogStore {
	return snapshotFallbackLog{snapshotConsistentLog: s.log, trigger: s.trigger, logger: s.snapshots.logger}
}

// StableStore returns raft's store for the term and vote.
func (s *Storage) StableStore() raft.StableStore { return s.stable }

// SnapshotStore returns raft's snapshot store.
func (s *Storage) SnapshotStore() raft.SnapshotStore { return s.snapshots }

// SnapshotTrigger returns the snapshot trigger.
func (s *Storage) SnapshotTrigger() *SnapshotTrigger { return s.trigger }

// VerifySnapshot reads the newest snapshot. If it is damaged, the trigger asks for a new one.
func (s *Storage) VerifySnapshot() { s.snapshots.verifyNewest() }

// NewestSnapshotBytes returns the size of the newest snapshot, or 0 if there is none.
func (s *Storage) NewestSnapshotBytes() int64 { return s.snapshots.space.newestBytes.Load() }

// NewestSnapshotIndex returns the index of the newest snapshot, or 0 if there is none.
func (s *Storage) NewestSnapshotIndex() uint64 {
	newest, _ := s.snapshots.newestSnapshot()
	return newest.at.index
}

// DiskBytes returns Config.DiskBytes or its default, or 0 if that is unknown. The size is measured only by Open,
// because on some file systems it follows the free space of a pool.
func (s *Storage) DiskBytes() int64 { return int64(s.space.diskBytes) }

// MeasureSpace returns the state of the disk, or false if it is unknown. Call it regularly: while the last result is
// nearly full, the store compacts the log early and keeps only one snapshot. It can block on a hung network disk.
func (s *Storage) MeasureSpace() (Space, bool) { return s.space.measure(s.trigger.currentLogGrowth()) }

// Stats returns the store's statistics. Each call resets the maximum latency.
func (s *Storage) Stats() Stats {
	stats := s.stats.currentStats()
	stats.Failure = s.watchdog.firstFailure()
	return stats
}

// OldestPendingWrite returns the oldest unfinished log or vote write, or false if there is none. It never blocks.
func (s *Storage) OldestPendingWrite() (PendingWrite, bool) { return s.watchdog.oldestPendingWrite() }

// Close waits up to the write timeout for pending writes and closes the files. Call it after raft has shut down. After
// a failure it returns ErrFailed, and the files are closed when the pending writes return, if ever.
func (s *Storage) Close() error {
	idle := s.watchdog.close()
	timer := time.NewTimer(s.watchdog.timeout)
	defer timer.Stop()
	select {
	case <-idle:
		return errors.Join(s.watchdog.firstFailure(), s.backends.Close())
	case <-s.watchdog.failed:
	case <-timer.C:
	}
	go func() {
		<-idle
		_ = s.backends.Close() // Close has already returned
	}()
	return fmt.Errorf("close storage: %w", errors.Join(ErrFailed, s.watchdog.firstFailure()))
}
