package storage_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// openWithFreeBytes opens a store whose disk reports the returned number as its free space.
func openWithFreeBytes(t *testing.T, cfg storage.Config) (*storage.Storage, *atomic.Uint64) {
	t.Helper()
	free := new(atomic.Uint64)
	free.Store(1 << 30)
	cfg.FreeBytes = free.Load
	s := open(t, cfg)
	t.Cleanup(func() { closeStore(t, s) })
	return s, free
}

func TestDiskBytes_DefaultIsSizeOfFileSystem(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	s := open(t, cfg)
	defer closeStore(t, s)
	size, known := storage.CapacityBytes(cfg.Dir)
	if !known {
		t.Skip("this system does not report the size of its disks")
	}
	// The margin is for a size that follows the free space of a pool.
	if got := uint64(s.DiskBytes()); got < size/2 || got/2 > size {
		t.Errorf("got %d bytes, want about %d", got, size)
	}
}

func TestSpace_ReservesLogSegmentAndSnapshot(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		s, _ := openWithFreeBytes(t, cfg)
		forLog := uint64(128 << 20)
		if kind == storage.LogStoreWAL {
			forLog += 2 * uint64(cfg.SegmentBytes)
		}
		wantReserve := func(when string, forSnapshot uint64) {
			t.Helper()
			if space, _ := s.MeasureSpace(); space.Reserve != forLog+forSnapshot {
				t.Errorf("%s: reserve %d, want %d", when, space.Reserve, forLog+forSnapshot)
			}
		}
		wantReserve("without a snapshot", 0)
		snapshot(t, s, 5, 1)
		wantReserve("with a snapshot of 5 bytes", 5)
		next := begin(t, s, 6, 1)
		if _, err := next.Write([]byte("st")); err != nil {
			t.Fatal(err)
		}
		wantReserve("2 bytes into the next snapshot", 3)
		if err := next.Cancel(); err != nil {
			t.Fatal(err)
		}
		wantReserve("after it was cancelled", 5)
		store(t, s, entries(6, 7, 1))
		wantReserve("after two entries of 7 bytes", 5+2*14)
		s.SnapshotTrigger().CountStateGrowth(1000)
		s.SnapshotTrigger().CountStateGrowth(-400)
		wantReserve("after they have enlarged the state by 600 bytes", 5+2*600)
		snapshot(t, s, 7, 1)
		wantReserve("after the next snapshot", 5)
	})
}

func TestSpace_PeakReserveCoversGrowthUntilNextSnapshot(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.SnapshotBytes, cfg.DiskBytes = 700, 1<<30
	s, _ := openWithFreeBytes(t, cfg)
	snapshot(t, s, 5, 1)
	first, _ := s.MeasureSpace()
	last := first
	for index := uint64(6); !s.SnapshotTrigger().ShouldSnapshot(); index++ {
		store(t, s, entries(index, index, 1))
		last, _ = s.MeasureSpace()
	}
	if want := last.Reserve + 256<<20; first.PeakReserve != want || last.Reserve <= first.Reserve {
		t.Errorf("after a snapshot: %+v, want a peak reserve of %d; before the next: %+v", first, want, last)
	}
}

func TestSpace_PeakReserveLeavesPartOfSmallDisk(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.DiskBytes = 256 << 20
	s, _ := openWithFreeBytes(t, cfg)
	if space, _ := s.MeasureSpace(); space.PeakReserve != 224<<20 {
		t.Errorf("got %d MiB, want 224", space.PeakReserve>>20)
	}
}

func TestSpace_SnapshotLeavesSpaceForLog(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		cfg := config(t, kind)
		cfg.SegmentBytes = 4 << 20
		floor := map[string]uint64{storage.LogStoreBoltDB: 64 << 20, storage.LogStoreWAL: 68 << 20}[kind]
		s, free := openWithFreeBytes(t, cfg)
		free.Store(floor + 4<<20)
		sink := begin(t, s, 5, 1)
		chunk := make([]byte, 64<<10)
		var err error
		for err == nil && free.Load() >= floor {
			var n int
			n, err = sink.Write(chunk)
			free.Store(free.Load() - uint64(n))
		}
		if left := free.Load(); !errors.Is(err, storage.ErrNoSpaceForSnapshot) || left < floor || left > floor+2<<20 {
			t.Errorf("the snapshot ended with %v and left %d bytes, want ErrNoSpaceForSnapshot and %d", err, left, floor)
		}
		if err := sink.Cancel(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSpace_SegmentsAreNotPreallocatedFromReserve(t *testing.T) {
	t.Parallel()
	for free, wantPreallocated := range map[uint64]bool{60 << 20: false, 1 << 30: true} {
		cfg := config(t, storage.LogStoreWAL)
		cfg.SegmentBytes, cfg.FreeBytes = 64<<10, func() uint64 { return free }
		closeStore(t, open(t, cfg))
		files, _ := filepath.Glob(filepath.Join(cfg.Dir, "wal", "*.wal"))
		if len(files) != 1 {
			t.Fatalf("got the segments %q, want one", files)
		}
		if info, err := os.Stat(files[0]); err != nil || (info.Size() >= int64(cfg.SegmentBytes)) != wantPreallocated {
			t.Errorf("%d bytes are free: got %+v, %v; want preallocated: %t", free, info, err, wantPreallocated)
		}

		const last = 100 // in two segments
		for index := uint64(1); index < last; index += 2 {
			s := open(t, cfg)
			store(t, s, filler(index))
			closeStore(t, s)
		}
		s := open(t, cfg)
		for index := uint64(1); index <= last; index++ {
			if err := s.LogStore().GetLog(index, new(raft.Log)); err != nil {
				t.Fatalf("%d bytes are free: entry %d: %v", free, index, err)
			}
		}
	}
}

func TestSpace_NearlyFullDiskCompactsEarly(t *testing.T) {
	t.Parallel()
	s, free := openWithFreeBytes(t, config(t, storage.LogStoreBoltDB))
	snapshot(t, s, 1, 1)
	snapshot(t, s, 2, 1)
	var logs []*raft.Log
	for index := range uint64(1024) {
		logs = append(logs, &raft.Log{Index: 3 + index, Term: 1, Data: make([]byte, 8<<10)})
	}
	store(t, s, logs)
	trigger := s.SnapshotTrigger()
	s.MeasureSpace()
	usual := trigger.TrailingLogs(0)
	if trigger.ShouldSnapshot() {
		t.Error("8 MiB of log trigger a snapshot on an empty disk")
	}

	free.Store(120 << 20)
	s.MeasureSpace()
	if !trigger.ShouldSnapshot() || trigger.TrailingLogs(0) > usual/8 {
		t.Errorf("snapshot %v with %d trailing entries, want true with at most %d",
			trigger.ShouldSnapshot(), trigger.TrailingLogs(0), usual/8)
	}
	sink := begin(t, s, 1000, 1)
	if got := listed(t, s); !slices.Equal(got, []uint64{2}) {
		t.Errorf("snapshots %v while the next one is written, want [2]", got)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	if got := listed(t, s); !slices.Equal(got, []uint64{1000}) {
		t.Errorf("snapshots %v, want [1000]", got)
	}
}
