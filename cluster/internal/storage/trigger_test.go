package storage_test

import (
	"bytes"
	"testing"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// sized stores entries of the given size.
func sized(t *testing.T, s *storage.Storage, first, last uint64, size int) {
	t.Helper()
	logs := entries(first, last, 1)
	for _, log := range logs {
		log.Data = bytes.Repeat([]byte{'x'}, size)
	}
	store(t, s, logs)
}

func TestTrigger_DueByBytes(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		cfg.SnapshotBytes = 10_000
		s := open(t, cfg)
		sized(t, s, 1, 9, 1000)
		if s.SnapshotTrigger().ShouldSnapshot() {
			t.Error("due after 9,000 bytes")
		}
		sized(t, s, 10, 10, 1000)
		if !s.SnapshotTrigger().ShouldSnapshot() {
			t.Error("not due after 10,000 bytes")
		}
		closeStore(t, s)

		s = open(t, cfg)
		defer closeStore(t, s)
		if !s.SnapshotTrigger().ShouldSnapshot() {
			t.Error("forgotten in a restart")
		}
		sink := begin(t, s, 10, 1)
		sized(t, s, 11, 16, 1000)
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		if s.SnapshotTrigger().ShouldSnapshot() {
			t.Error("due right after the snapshot")
		}
		sized(t, s, 17, 20, 1000)
		if !s.SnapshotTrigger().ShouldSnapshot() {
			t.Error("what was appended while the snapshot was written does not count")
		}
	})
}

func TestTrigger_DueWhenStateHasShrunk(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.SnapshotBytes = 1000
	s := open(t, cfg)
	defer closeStore(t, s)
	trigger := s.SnapshotTrigger()
	sized(t, s, 1, 1, 10)
	trigger.CountStateGrowth(5000)
	sink := begin(t, s, 1, 1)
	if _, err := sink.Write(make([]byte, 5000)); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}

	sized(t, s, 2, 2, 10)
	for _, growth := range []int64{9000, -9000, -2000} {
		trigger.CountStateGrowth(growth)
		if trigger.ShouldSnapshot() {
			t.Errorf("due after a growth of %d bytes", growth)
		}
	}
	trigger.CountStateGrowth(-1000)
	if !trigger.ShouldSnapshot() {
		t.Error("not due after the deletion of 3,000 of 5,000 bytes")
	}

	if err := begin(t, s, 2, 1).Close(); err != nil {
		t.Fatal(err)
	}
	sized(t, s, 3, 3, 10)
	if trigger.ShouldSnapshot() {
		t.Error("still due after the snapshot")
	}
}

// A large state is not rewritten for every small growth of the log, even after a restart.
func TestTrigger_ScalesWithSnapshotSize(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.SnapshotBytes = 1000
	s := open(t, cfg)
	sized(t, s, 1, 1, 1000)
	sink := begin(t, s, 1, 1)
	if _, err := sink.Write(make([]byte, 5000)); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	sized(t, s, 2, 4, 1000)
	if s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("due after 3,000 bytes beside a state of 5,000")
	}
	closeStore(t, s)

	s = open(t, cfg)
	defer closeStore(t, s)
	if s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("the size of the state is forgotten in a restart")
	}
	sized(t, s, 5, 6, 1000)
	if !s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("not due after 5,000 bytes beside a state of 5,000")
	}
}

func TestTrigger_FailedSnapshotStaysDue(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.SnapshotBytes = 1000
	s := open(t, cfg)
	defer closeStore(t, s)
	sized(t, s, 1, 2, 1000)
	if err := begin(t, s, 2, 1).Cancel(); err != nil {
		t.Fatal(err)
	}
	if !s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("no longer due, and there is no snapshot")
	}
}

func TestTrigger_DueByCommands(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.SnapshotCommands = 1000
	s := open(t, cfg)
	defer closeStore(t, s)
	s.SnapshotTrigger().CountCommandsTowardSnapshot(2000)
	if s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("due with an empty log")
	}
	store(t, s, entries(1, 5, 1))
	if !s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("not due after 2,000 commands")
	}
	snapshot(t, s, 5, 1)
	store(t, s, entries(6, 6, 1))
	s.SnapshotTrigger().CountCommandsTowardSnapshot(999)
	if s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("due after 999 commands")
	}
	s.SnapshotTrigger().CountCommandsTowardSnapshot(1)
	if !s.SnapshotTrigger().ShouldSnapshot() {
		t.Error("not due after 1,000 commands")
	}
}

func TestTrailingLogs_LimitedBySizeOfDisk(t *testing.T) {
	t.Parallel()
	for diskMiB, wantMiB := range map[uint64]uint64{4: 1, 32: 4, 1024: 16} {
		cfg := config(t, storage.LogStoreBoltDB)
		cfg.TrailingBytes, cfg.DiskBytes = 1<<20, diskMiB<<20
		s := open(t, cfg)
		sized(t, s, 1, 100, 1<<10)
		if got := s.SnapshotTrigger().TrailingLogs(1 << 30); got != wantMiB<<10 {
			t.Errorf("on a disk of %d MiB: %d entries of 1 KiB, want %d MiB", diskMiB, got, wantMiB)
		}
		closeStore(t, s)
	}
}

func TestTrailingLogs_LimitedInBytes(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.TrailingBytes = 1 << 20
	s := open(t, cfg)
	defer closeStore(t, s)
	sized(t, s, 1, 2000, 100)
	if got := s.SnapshotTrigger().TrailingLogs(0); got < 10_000 || got > 10_600 {
		t.Errorf("%d entries of 100 bytes for 1 MiB", got)
	}
	if got := s.SnapshotTrigger().TrailingLogs(500) - s.SnapshotTrigger().TrailingLogs(0); got != 500 {
		t.Errorf("%d more entries for a follower that lacks 500", got)
	}
	if got := s.SnapshotTrigger().TrailingLogs(1 << 30); got < 160_000 || got > 170_000 {
		t.Errorf("%d entries of 100 bytes for a follower that lacks all, want those of 16 MiB", got)
	}
	sized(t, s, 2001, 4000, 1000) // larger entries quickly lower the count
	if got := s.SnapshotTrigger().TrailingLogs(0); got < 1000 || got > 1100 {
		t.Errorf("%d entries of 1,000 bytes for 1 MiB", got)
	}
	sized(t, s, 4001, 4020, 2<<20)
	if got := s.SnapshotTrigger().TrailingLogs(0); got != 64 {
		t.Errorf("%d entries of 2 MiB, want the least", got)
	}
}

func TestTrailingLogs_CountLargeEntriesBeforeSmallOnes(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.TrailingBytes = 1 << 20
	s := open(t, cfg)
	defer closeStore(t, s)
	sized(t, s, 1, 100, 100_000)
	sized(t, s, 101, 2100, 100)
	if got := s.SnapshotTrigger().TrailingLogs(0); got != 2008 {
		t.Errorf("got %d entries, want the 2,000 small ones and 8 of 100 kB", got)
	}
}

func TestTrailingLogs_EmptyLog(t *testing.T) {
	t.Parallel()
	s := open(t, config(t, storage.LogStoreBoltDB))
	defer closeStore(t, s)
	if got := s.SnapshotTrigger().TrailingLogs(0); got != 1<<20 {
		t.Errorf("%d entries, want the most", got)
	}
}
