package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// snapshotSyncBytes is how much of a snapshot may be unsynced, as with rdb-save-incremental-fsync in Redis. The log
// shares the disk, and its syncs would wait for seconds behind one sync of a whole snapshot.
const snapshotSyncBytes = 4 << 20

// snapshotSink is one snapshot being written. Like every raft.SnapshotSink it is used by one goroutine.
type snapshotSink struct {
	raft.SnapshotSink
	store   *snapshotStore
	at      logPosition
	covered logGrowth // the log's growth when the snapshot began
	size    int64
	allowed int64 // the size up to which the disk is known to have space
	synced  int64 // the size at the latest sync

	ended bool
	err   error // result of the first Close or Cancel; raft closes the sink again and must get the same result
}

// Write implements raft.SnapshotSink. After an error the snapshot must be cancelled; the next attempt writes a new
// file.
func (s *snapshotSink) Write(data []byte) (n int, err error) {
	err = s.store.watchdog.writeAllowingFailure(OpSnapshotWrite, s.store.watchdog.timeout, func() (err error) {
		if err := s.checkSpace(int64(len(data))); err != nil {
			return err
		}
		n, err = s.SnapshotSink.Write(data)
		return err
	})
	s.size += int64(n)
	s.store.space.unfinishedBytes.Add(int64(n))
	if err == nil && s.size-s.synced >= snapshotSyncBytes {
		s.synced = s.size
		err = s.store.watchdog.writeAllowingFailure(OpSnapshotSync, s.store.watchdog.timeout, s.syncFile)
	}
	return n, err
}

// syncFile syncs what has been written so far. raft.FileSnapshotSink does not expose its file.
func (s *snapshotSink) syncFile() error {
	file, err := os.OpenFile(filepath.Join(s.store.dir, s.ID()+tmpSuffix, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// checkSpace returns an error unless the snapshot may grow by the given number of bytes.
func (s *snapshotSink) checkSpace(bytes int64) error {
	if s.size+bytes <= s.allowed {
		return nil
	}
	if err := s.store.space.checkSpaceForSnapshot(bytes + spaceCheckBytes); err != nil {
		return err
	}
	s.allowed = s.size + bytes + spaceCheckBytes
	return nil
}

// markFinished records that the snapshot is no longer being written.
func (s *snapshotSink) markFinished() {
	s.store.space.unfinishedBytes.Add(-s.size)
	s.store.markWriteFinished(s.ID())
}

// Close implements raft.SnapshotSink: when it returns nil the snapshot is durable, and log and snapshot agree.
func (s *snapshotSink) Close() error {
	if !s.ended {
		s.ended = true
		defer s.markFinished()
		s.err = s.commitIfNewest()
	}
	return s.err
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.ended {
		return nil
	}
	s.ended = true
	defer s.markFinished()
	s.err = errors.New("snapshot was cancelled")
	return s.discard()
}

func (s *snapshotSink) commitIfNewest() error {
	s.store.finishing.Lock()
	defer s.store.finishing.Unlock()
	if newest := s.store.log.snapshotPos(); s.at.index < newest.index {
		return errors.Join(
			fmt.Errorf("finish snapshot of index %d: %w: %d", s.at.index, ErrOlderSnapshot, newest.index),
			s.discard(),
		)
	}
	timeout := snapshotSyncTimeouts * s.store.watchdog.timeout
	err := s.store.watchdog.writeAllowingFailure(OpSnapshotSync, timeout, func() error {
		if err := s.SnapshotSink.Close(); err != nil {
			return err
		}
		return syncDir(filepath.Join(s.store.dir, s.ID()))
	})
	if err != nil {
		return errors.Join(fmt.Errorf("finish snapshot of index %d: %w", s.at.index, err), s.discard())
	}
	if err := s.store.log.alignToSnapshot(s.at); err != nil {
		return fmt.Errorf("cut log at snapshot of index %d: %w", s.at.index, err)
	}
	retain := s.store.retain
	if s.store.trigger.IsNewestSnapshotDamaged() || s.store.space.nearlyFull.Load() {
		retain = 1
	}
	s.store.recordNewest(s.ID(), s.size, s.covered)
	s.store.removeOlderSnapshots(retain)
	return nil
}

// discard removes the unfinished file. raft.FileSnapshotStore leaves it behind if the final flush fails, as on a full
// disk, where the space is needed most.
func (s *snapshotSink) discard() error {
	_ = s.SnapshotSink.Cancel() // may fail like the write, or be closed already; remove the directory regardless
	path := filepath.Join(s.store.dir, s.ID())
	// A Close can fail after its rename. If a crash then left half of the directory, it would count as damage.
	_ = os.Rename(path, path+tmpSuffix)
	if err := removeSnapshotDir(path+tmpSuffix, s.store.hasReaders); err != nil {
		return fmt.Errorf("remove unfinished snapshot: %w", err)
	}
	return nil
}
