package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// ErrOlderSnapshot means that a newer snapshot is already complete. This happens when a node receives a snapshot while
// writing its own (hashicorp/raft#248). Treating the older one as the latest would lose acknowledged entries.
var ErrOlderSnapshot = errors.New("a newer snapshot exists")

// snapshotSyncTimeouts is how many write timeouts the final flush of a snapshot file may take.
const snapshotSyncTimeouts = 6

// tmpSuffix marks a snapshot that raft.FileSnapshotStore has not finished.
const tmpSuffix = ".tmp"

// snapshotStore wraps raft.FileSnapshotStore. It removes the files of failed attempts, since the likely cause is a full
// disk. Errors are not fatal, but hangs are; see diskWriteWatchdog.writeAllowingFailure.
type snapshotStore struct {
	raft.SnapshotStore
	dir      string // holds one subdirectory per snapshot
	watchdog *diskWriteWatchdog
	log      *snapshotConsistentLog
	trigger  *SnapshotTrigger
	stats    *statsRecorder

	finishing sync.Mutex // serializes the completion of snapshots

	mu      sync.Mutex
	writing map[string]bool // ids of the snapshots that are being written
	created time.Time       // start of the last snapshot
}

// openSnapshotStore opens the snapshot directory and makes the log consistent with the latest snapshot.
func openSnapshotStore(cfg Config, owner *Storage) (*snapshotStore, error) {
	files, err := openSnapshotFiles(cfg)
	if err != nil {
		return nil, err
	}
	s := &snapshotStore{
		SnapshotStore: files, dir: filepath.Join(cfg.Dir, snapshotsDir),
		watchdog: owner.watchdog, log: owner.log, trigger: owner.trigger, stats: owner.stats,
		writing: make(map[string]bool),
	}
	return s, errors.Join(s.removeIncompleteSnapshots(), s.alignLogToLatestSnapshot())
}

// removeIncompleteSnapshots deletes abandoned snapshots left by a crash or a failed Create.
func (s *snapshotStore) removeIncompleteSnapshots() error {
	dirs, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("list unfinished snapshots: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, entry := range dirs {
		id, unfinished := strings.CutSuffix(entry.Name(), tmpSuffix)
		if !unfinished || s.writing[id] {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, entry.Name())); err != nil {
			return fmt.Errorf("remove unfinished snapshot: %w", err)
		}
	}
	return nil
}

// alignLogToLatestSnapshot makes the log and statistics consistent with the latest snapshot on disk.
func (s *snapshotStore) alignLogToLatestSnapshot() error {
	list, err := s.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if len(list) == 0 {
		return nil
	}
	s.trigger.recordSnapshot(logGrowth{}, uint64(list[0].Size))
	s.stats.recordSnapshot(list[0].Index, list[0].Term, list[0].Size, snapshotTime(list[0].ID))
	return s.log.alignToSnapshot(logPosition{list[0].Index, list[0].Term})
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	if newest := s.log.snapshotPos(); index < newest.index {
		return nil, fmt.Errorf("create snapshot of index %d: %w: %d", index, ErrOlderSnapshot, newest.index)
	}
	mark := s.trigger.currentLogGrowth() // measure log growth first: later appends are not in the snapshot
	var inner raft.SnapshotSink
	err := s.watchdog.writeAllowingFailure(OpSnapshotWrite, s.watchdog.timeout, func() (err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		// raft.FileSnapshotStore names snapshots by the millisecond, so a second one with the same index would replace the
		// first.
		time.Sleep(time.Millisecond - time.Since(s.created))
		defer func() { s.created = time.Now() }()
		inner, err = s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, transport)
		if err == nil {
			s.writing[inner.ID()] = true
		}
		return err
	})
	if err != nil {
		if inner != nil {
			_ = inner.Cancel()
			s.markWriteFinished(inner.ID())
		}
		return nil, errors.Join(fmt.Errorf("create snapshot of index %d: %w", index, err), s.removeIncompleteSnapshots())
	}
	return &snapshotSink{SnapshotSink: inner, store: s, at: logPosition{index, term}, covered: mark}, nil
}

// markWriteFinished records that the snapshot is no longer being written.
func (s *snapshotStore) markWriteFinished(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.writing, id)
}

// snapshotTime returns a snapshot's start time. raft.FileSnapshotStore ids end with it, in Unix milliseconds.
func snapshotTime(id string) time.Time {
	var term, index uint64
	var ms int64
	if n, err := fmt.Sscanf(id, "%d-%d-%d", &term, &index, &ms); err != nil || n != 3 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// syncDir makes the entries of a directory durable.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
