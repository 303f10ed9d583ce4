package storage_test

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// wantEntry checks the entry at index. Term 0 means that there is none.
func wantEntry(t *testing.T, s *storage.Storage, index, term uint64, kind raft.LogType) {
	t.Helper()
	var log raft.Log
	err := s.LogStore().GetLog(index, &log)
	switch {
	case term == 0:
		if err != raft.ErrLogNotFound { // raft compares with ==
			t.Errorf("entry %d: %+v, %v, want ErrLogNotFound", index, log, err)
		}
	case err != nil || log.Index != index || log.Term != term || log.Type != kind:
		t.Errorf("entry %d: %+v, %v, want term %d, %v", index, log, err, term, kind)
	}
}

func wantBounds(t *testing.T, s *storage.Storage, first, last uint64) {
	t.Helper()
	if gotFirst, gotLast := logBounds(t, s.LogStore()); gotFirst != first || gotLast != last {
		t.Errorf("log from %d to %d, want %d to %d", gotFirst, gotLast, first, last)
	}
}

// nowAndReopened runs check before and after a restart.
func nowAndReopened(t *testing.T, cfg storage.Config, s *storage.Storage, check func(*storage.Storage)) {
	t.Helper()
	check(s)
	closeStore(t, s)
	s = open(t, cfg)
	check(s)
	closeStore(t, s)
}

// Rules 1 and 2: the log diverges from the snapshot's history.
func TestSnapshotLog_ReplacesDivergentLog(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		s := open(t, cfg)
		store(t, s, entries(1, 30, 3))
		snapshot(t, s, 20, 5)
		nowAndReopened(t, cfg, s, func(s *storage.Storage) {
			wantBounds(t, s, 21, 30)
			wantEntry(t, s, 20, 5, raft.LogNoop)
			for index := uint64(1); index < 20; index++ { // once leader, the node would send them as if committed
				wantEntry(t, s, index, 0, 0)
			}
			wantEntry(t, s, 21, 3, raft.LogCommand) // raft truncates it
		})
	})
}

// A deletion that a crash interrupted after the snapshot completed is finished at the next start.
func TestSnapshotLog_FinishesDeletionAfterCrash(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		s, disk, _, cfg := onBadDisk(t, kind)
		disk.set(storage.OpDelete, errors.New("power cut"), nil, nil)
		if err := begin(t, s, 5, 2).Close(); !errors.Is(err, storage.ErrFailed) {
			t.Fatalf("close: %v", err)
		}
		if err := s.Close(); !errors.Is(err, storage.ErrFailed) {
			t.Fatalf("close: %v", err)
		}
		cfg.Faults = nil
		waitFor(t, "the files are closed", func() (opened bool) {
			again, err := storage.Open(cfg)
			if err == nil {
				s = again
			}
			return err == nil
		})
		defer closeStore(t, s)
		wantBounds(t, s, 6, 10)
		wantEntry(t, s, 5, 2, raft.LogNoop)
	})
}

func TestSnapshotLog_SnapshotBeyondLog(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		s := open(t, cfg)
		store(t, s, entries(1, 10, 1))
		snapshot(t, s, 100, 2)
		wantBounds(t, s, 0, 0)
		if err := s.LogStore().DeleteRange(0, 8); err != nil { // raft compacts the range it believes exists
			t.Errorf("delete from the empty log: %v", err)
		}
		store(t, s, entries(101, 105, 2))
		nowAndReopened(t, cfg, s, func(s *storage.Storage) {
			wantBounds(t, s, 101, 105)
			wantEntry(t, s, 100, 2, raft.LogNoop)
			wantEntry(t, s, 10, 0, 0)
		})
	})
}

// Rule 3: compaction keeps the snapshot's last entry, so it is never replaced by a no-op.
func TestSnapshotLog_CompactionKeepsSnapshotEntry(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		s := open(t, cfg)
		store(t, s, entries(1, 30, 1))
		snapshot(t, s, 20, 1)
		if err := s.LogStore().DeleteRange(1, 20); err != nil {
			t.Fatal(err)
		}
		if err := s.LogStore().DeleteRange(20, 20); err != nil { // and again, as raft may
			t.Fatal(err)
		}
		nowAndReopened(t, cfg, s, func(s *storage.Storage) {
			wantBounds(t, s, 20, 30)
			wantEntry(t, s, 19, 0, 0)
			wantEntry(t, s, 20, 1, raft.LogCommand)
		})
		s = open(t, cfg)
		defer closeStore(t, s)
		snapshot(t, s, 30, 1)
		if err := s.LogStore().DeleteRange(20, 28); err != nil {
			t.Fatal(err)
		}
		wantBounds(t, s, 29, 30)
	})
}

func TestSnapshotLog_NeverMasksFirstEntry(t *testing.T) {
	t.Parallel()
	s := open(t, config(t, storage.LogStoreBoltDB))
	defer closeStore(t, s)
	snapshot(t, s, 1, 1)
	wantEntry(t, s, 1, 0, 0)
}

// Raft may leave gaps (see snapshotConsistentLog.IsMonotonic), but the underlying log has none.
func TestSnapshotLog_GapDropsOlderEntries(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		s := open(t, config(t, kind))
		defer closeStore(t, s)
		if m, ok := s.LogStore().(raft.MonotonicLogStore); ok && m.IsMonotonic() {
			t.Error("IsMonotonic = true")
		}
		store(t, s, entries(1, 10, 1))
		snapshot(t, s, 10, 1) // even the entry that compaction would leave
		store(t, s, entries(15, 20, 2))
		wantBounds(t, s, 15, 20)
		wantEntry(t, s, 10, 0, 0)
		store(t, s, entries(18, 19, 3)) // and an append in the middle is the new end
		wantBounds(t, s, 15, 19)
		wantEntry(t, s, 18, 3, raft.LogCommand)
		wantEntry(t, s, 20, 0, 0)
	})
}

func TestSnapshotLog_RejectsDeleteInMiddle(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		s := open(t, config(t, kind))
		defer closeStore(t, s)
		store(t, s, entries(1, 10, 1))
		if err := s.LogStore().DeleteRange(4, 6); err == nil {
			t.Error("a gap was made")
		}
		wantBounds(t, s, 1, 10)
		store(t, s, entries(11, 12, 1)) // and the error was not fatal
	})
}

// Compaction is done in steps, so that appends get in between.
func TestSnapshotLog_CompactsInSteps(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		cfg.SegmentBytes = 1 << 20
		disk := &badDisk{}
		cfg.Faults = disk
		s := open(t, cfg)
		defer closeStore(t, s)
		store(t, s, entries(1, 300, 1))
		before := disk.count()
		if err := s.LogStore().DeleteRange(1, 200); err != nil {
			t.Fatal(err)
		}
		wantBounds(t, s, 201, 300)
		want := map[string]int{storage.LogStoreBoltDB: 3, storage.LogStoreWAL: 1}[kind] // 64, 128 and the rest
		if got := disk.count() - before; got != want {
			t.Errorf("%d writes, want %d", got, want)
		}
	})
}
