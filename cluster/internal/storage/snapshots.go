package storage

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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

// stateFile is the file in which raft.FileSnapshotStore keeps a snapshot's data.
const stateFile = "state.bin"

// snapshotStore wraps raft.FileSnapshotStore. It removes the files of failed attempts, since the likely cause is a full
// disk. Errors are not fatal, but hangs are; see diskWriteWatchdog.writeAllowingFailure.
type snapshotStore struct {
	raft.SnapshotStore
	files    raft.SnapshotStore // the same snapshots, without decryption
	dir      string             // holds one subdirectory per snapshot
	retain   int                // Config.SnapshotRetain
	watchdog *diskWriteWatchdog
	log      *snapshotConsistentLog
	trigger  *SnapshotTrigger
	stats    *statsRecorder
	space    *spaceMeter
	logger   *slog.Logger

	newestMu sync.Mutex
	newest   snapshotName // zero if there is none

	finishing sync.Mutex // serializes the completion of snapshots

	readers atomic.Int64 // of any snapshot, from before Open until Close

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
		SnapshotStore: files, files: files.SnapshotStore, dir: filepath.Join(cfg.Dir, snapshotsDir),
		watchdog: owner.watchdog, log: owner.log, trigger: owner.trigger, stats: owner.stats,
		space: owner.space, retain: cfg.SnapshotRetain, logger: cfg.Logger, writing: make(map[string]bool),
	}
	if err := errors.Join(s.removeIncompleteSnapshots(), s.removeDamagedSnapshots()); err != nil {
		return nil, err
	}
	return s, s.alignLogToLatestSnapshot()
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
	s.recordNewest(list[0].ID, list[0].Size, logGrowth{})
	return s.log.alignToSnapshot(logPosition{list[0].Index, list[0].Term})
}

// recordNewest records a finished snapshot, and the growth of the log that it covers.
func (s *snapshotStore) recordNewest(id string, bytes int64, covered logGrowth) {
	name, _ := parseSnapshotName(id) // raft.FileSnapshotStore has chosen it
	s.newestMu.Lock()
	defer s.newestMu.Unlock()
	s.newest = name
	s.trigger.recordSnapshot(covered, uint64(bytes))
	s.stats.recordSnapshot(name.at.index, name.at.term, bytes, time.UnixMilli(name.createdMS).UTC())
	s.space.newestBytes.Store(bytes)
}

// newestSnapshot returns the name of the newest snapshot, or false if there is none.
func (s *snapshotStore) newestSnapshot() (snapshotName, bool) {
	s.newestMu.Lock()
	defer s.newestMu.Unlock()
	return s.newest, s.newest.id != ""
}

// removeOlderSnapshots keeps retain snapshots, including the newest. The caller holds finishing. A failure costs only
// space. If raft.FileSnapshotStore did this, a failure would fail the new snapshot, and so stop the log's compaction.
func (s *snapshotStore) removeOlderSnapshots(retain int) {
	newest, _ := s.newestSnapshot()
	names, err := s.storedSnapshots()
	older := slices.DeleteFunc(names, func(name snapshotName) bool { return name == newest })
	if err == nil && len(older) >= retain {
		err = s.remove(older[retain-1:])
	}
	if err != nil {
		s.logger.Warn("cannot remove older snapshots", "dir", s.dir, "error", err)
	}
}

// remove continues after a failure.
func (s *snapshotStore) remove(names []snapshotName) error {
	var errs []error
	for _, name := range names {
		if err := removeSnapshotDir(filepath.Join(s.dir, name.id), s.hasReaders); err != nil {
			errs = append(errs, fmt.Errorf("remove snapshot: %w", err))
		}
	}
	return errors.Join(errs...)
}

func (s *snapshotStore) hasReaders() bool { return s.readers.Load() > 0 }

// Open implements raft.SnapshotStore. The snapshot stays readable after its removal.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.readers.Add(1)
	release := sync.OnceFunc(func() { s.readers.Add(-1) })
	meta, source, err := s.SnapshotStore.Open(id)
	if err != nil {
		release()
		s.markIfDamaged(id, err)
		return nil, nil, err
	}
	return meta, snapshotReader{source, release}, nil
}

// snapshotReader is an open snapshot.
type snapshotReader struct {
	io.ReadCloser
	release func()
}

// Close implements io.Closer.
func (r snapshotReader) Close() error {
	defer r.release()
	return r.ReadCloser.Close()
}

// Create implements raft.SnapshotStore. On a nearly full disk, it first removes all snapshots but the newest.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	if newest := s.log.snapshotPos(); index < newest.index {
		return nil, fmt.Errorf("create snapshot of index %d: %w: %d", index, ErrOlderSnapshot, newest.index)
	}
	if s.space.nearlyFull.Load() {
		s.finishing.Lock()
		s.removeOlderSnapshots(1)
		s.finishing.Unlock()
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

// syncDir makes the entries of a directory durable.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
