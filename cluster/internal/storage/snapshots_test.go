package storage_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// unfinished returns the snapshots that were started but neither completed nor removed.
func unfinished(t *testing.T, dir string) (names []string) {
	t.Helper()
	dirs, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range dirs {
		if strings.HasSuffix(f.Name(), ".tmp") {
			names = append(names, f.Name())
		}
	}
	return names
}

func listed(t *testing.T, s *storage.Storage) (indexes []uint64) {
	t.Helper()
	list, err := s.SnapshotStore().List()
	if err != nil {
		t.Fatal(err)
	}
	for _, meta := range list {
		indexes = append(indexes, meta.Index)
	}
	return indexes
}

// A full disk fails the snapshot but not the node. The partial file is removed immediately, and the next attempt uses a
// new one.
func TestSnapshots_FullDiskIsNotFatal(t *testing.T) {
	t.Parallel()
	for name, op := range map[string]storage.WriteOp{"while writing": storage.OpSnapshotWrite,
		"at the end": storage.OpSnapshotSync} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, disk, fatal, cfg := onBadDisk(t, storage.LogStoreBoltDB)
			defer closeStore(t, s)
			sink := begin(t, s, 5, 1)
			disk.set(op, syscall.ENOSPC, nil, nil)
			_, err := sink.Write(make([]byte, 1<<20))
			if err == nil {
				err = sink.Close()
				if again := sink.Close(); !errors.Is(again, syscall.ENOSPC) {
					t.Errorf("second Close = %v", again)
				}
			}
			if !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("write and close: %v", err)
			}
			if err := sink.Cancel(); err != nil {
				t.Errorf("cancel: %v", err)
			}
			if got := unfinished(t, cfg.Dir); len(got) != 0 {
				t.Errorf("left on a full disk: %v", got)
			}
			if got := fatal.all(); len(got) != 0 {
				t.Errorf("fatal: %v", got)
			}

			disk.set("", nil, nil, nil)
			store(t, s, entries(11, 11, 1))
			snapshot(t, s, 6, 1)
			if got := listed(t, s); len(got) != 1 || got[0] != 6 {
				t.Errorf("snapshots %v, want that of index 6", got)
			}
		})
	}
}

func TestSnapshots_AreSyncedWhileTheyAreWritten(t *testing.T) {
	t.Parallel()
	s, disk, _, _ := onBadDisk(t, storage.LogStoreBoltDB)
	defer closeStore(t, s)
	sink := begin(t, s, 5, 1)
	defer sink.Cancel()
	if _, err := sink.Write(make([]byte, 4<<20)); err != nil {
		t.Fatalf("the first 4 MiB: %v", err)
	}
	disk.set(storage.OpSnapshotSync, syscall.EIO, nil, nil)
	if _, err := sink.Write(make([]byte, 3<<20)); err != nil {
		t.Errorf("3 MiB more: got %v, want no sync", err)
	}
	if _, err := sink.Write(make([]byte, 1<<20)); !errors.Is(err, syscall.EIO) {
		t.Errorf("4 MiB more: got %v, want the error of a sync", err)
	}
}

func TestSnapshots_FailedCreateLeavesNoFiles(t *testing.T) {
	t.Parallel()
	s, disk, fatal, cfg := onBadDisk(t, storage.LogStoreBoltDB)
	defer closeStore(t, s)
	other := begin(t, s, 4, 1)
	disk.set(storage.OpSnapshotWrite, nil, syscall.EIO, nil)
	_, inmem := raft.NewInmemTransport("")
	if _, err := s.SnapshotStore().Create(1, 5, 1, raft.Configuration{}, 1, inmem); !errors.Is(err, syscall.EIO) {
		t.Errorf("create: %v", err)
	}
	disk.set("", nil, nil, nil)
	if got := unfinished(t, cfg.Dir); len(got) != 1 || !strings.HasPrefix(got[0], "1-4-") {
		t.Errorf("unfinished: %v, want the other one alone", got)
	}
	if err := other.Close(); err != nil {
		t.Errorf("close the other one: %v", err)
	}
	if got := fatal.all(); len(got) != 0 {
		t.Errorf("fatal: %v", got)
	}
}

// A hang is fatal for snapshots too, because it cannot be retried.
func TestSnapshots_HangIsFatal(t *testing.T) {
	t.Parallel()
	for op, timeout := range map[storage.WriteOp]time.Duration{
		storage.OpSnapshotWrite: 10 * time.Second,
		storage.OpSnapshotSync:  time.Minute,
	} {
		t.Run(string(op), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, disk, fatal, _ := onBadDisk(t, storage.LogStoreBoltDB)
				sink := begin(t, s, 5, 1)
				hang := make(chan struct{})
				disk.set(op, nil, nil, hang)
				done := make(chan error, 1)
				go func() {
					_, err := sink.Write([]byte("state"))
					done <- errors.Join(err, sink.Close())
				}()
				time.Sleep(timeout - time.Millisecond)
				if got := fatal.all(); len(got) != 0 {
					t.Errorf("fatal too early: %v", got)
				}
				time.Sleep(2 * time.Millisecond)
				if got := fatal.all(); len(got) != 1 || !errors.Is(got[0], storage.ErrWriteTimeout) {
					t.Errorf("fatal: %v", got)
				}
				close(hang)
				if err := <-done; !errors.Is(err, storage.ErrFailed) {
					t.Errorf("the snapshot that was given up: %v", err)
				}
				wantAllWritesRejected(t, s, disk)
				_ = s.Close()
			})
		})
	}
}

// hashicorp/raft#248: a local snapshot finishes after a newer one has been received.
func TestSnapshots_RejectsOlderSnapshot(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	s := open(t, cfg)
	store(t, s, entries(1, 20, 1))
	own := begin(t, s, 15, 1)
	snapshot(t, s, 100, 2)
	if err := own.Close(); !errors.Is(err, storage.ErrOlderSnapshot) {
		t.Errorf("close: %v, want ErrOlderSnapshot", err)
	}
	if _, err := s.SnapshotStore().Create(1, 99, 2, raft.Configuration{}, 1, nil); !errors.Is(err,
		storage.ErrOlderSnapshot) {
		t.Errorf("create: %v, want ErrOlderSnapshot", err)
	}
	snapshot(t, s, 100, 2) // a leader that missed the response resends the same snapshot
	if got := s.Stats().LastSnapshot.Index; got != 100 {
		t.Errorf("newest snapshot %d, want 100", got)
	}
	if got := unfinished(t, cfg.Dir); len(got) != 0 {
		t.Errorf("unfinished: %v", got)
	}
	closeStore(t, s)
}

func TestSnapshots_CrashDuringWrite(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	s := open(t, cfg)
	store(t, s, entries(1, 20, 1))
	snapshot(t, s, 5, 1)
	if _, err := begin(t, s, 15, 1).Write([]byte("half")); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	if got := unfinished(t, cfg.Dir); len(got) != 1 {
		t.Fatalf("unfinished: %v", got)
	}
	s = open(t, cfg)
	defer closeStore(t, s)
	if got := unfinished(t, cfg.Dir); len(got) != 0 {
		t.Errorf("unfinished after the restart: %v", got)
	}
	if got := listed(t, s); len(got) != 1 || got[0] != 5 {
		t.Errorf("snapshots %v, want that of index 5", got)
	}
}

func TestSnapshots_Retention(t *testing.T) {
	t.Parallel()
	s := open(t, config(t, storage.LogStoreBoltDB))
	defer closeStore(t, s)
	store(t, s, entries(1, 20, 1))
	for _, index := range []uint64{5, 10, 15} {
		snapshot(t, s, index, 1)
	}
	if got := listed(t, s); len(got) != 2 || got[0] != 15 || got[1] != 10 {
		t.Errorf("snapshots %v, want 15 and 10", got)
	}
	list, err := s.SnapshotStore().List()
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := s.SnapshotStore().Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if data, err := io.ReadAll(r); err != nil || string(data) != "state" {
		t.Errorf("read %q, %v", data, err)
	}
}

func TestSnapshots_FailedSyncsKeepNewestSnapshot(t *testing.T) {
	t.Parallel()
	disk := &badDisk{}
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.Faults = disk
	s, free := openWithFreeBytes(t, cfg)
	store(t, s, entries(1, 20, 1))
	snapshot(t, s, 5, 1)
	disk.set(storage.OpSnapshotSync, nil, syscall.EIO, nil)
	for _, index := range []uint64{10, 15} {
		if err := begin(t, s, index, 1).Close(); !errors.Is(err, syscall.EIO) {
			t.Fatalf("got %v, want the disk's error", err)
		}
	}
	if got := listed(t, s); !slices.Equal(got, []uint64{5}) {
		t.Errorf("after failed syncs: got snapshots %v, want that of index 5", got)
	}
	free.Store(100 << 20)
	s.MeasureSpace()
	noError(t, begin(t, s, 20, 1).Cancel())
	if got := listed(t, s); !slices.Equal(got, []uint64{5}) {
		t.Errorf("on a nearly full disk: got snapshots %v, want that of index 5", got)
	}
}
