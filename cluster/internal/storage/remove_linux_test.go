package storage_test

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

const (
	freeStepBytes    = 16 << 20
	oldSnapshotBytes = 2*freeStepBytes + 1
)

// oldSnapshot is a snapshot that the next one replaces.
type oldSnapshot struct {
	store    *storage.Storage
	id, path string
}

func writeOldSnapshot(t *testing.T) oldSnapshot {
	t.Helper()
	cfg := config(t, storage.LogStoreBoltDB)
	cfg.SnapshotRetain = 1
	s := open(t, cfg)
	t.Cleanup(func() { closeStore(t, s) })
	sink := begin(t, s, 5, 1)
	_, err := sink.Write(make([]byte, oldSnapshotBytes))
	noError(t, err)
	noError(t, sink.Close())
	return oldSnapshot{store: s, id: sink.ID(), path: filepath.Join(cfg.Dir, "snapshots", sink.ID(), "state.bin")}
}

func (o oldSnapshot) replace(t *testing.T) {
	t.Helper()
	snapshot(t, o.store, 6, 1)
	if got := listed(t, o.store); len(got) != 1 {
		t.Fatalf("snapshots %v, want only the new one", got)
	}
}

func wantBytesLeft(t *testing.T, r io.Reader, want int64) {
	t.Helper()
	if got, err := io.Copy(io.Discard, r); err != nil || got != want {
		t.Errorf("read %d bytes, %v; want %d", got, err, want)
	}
}

func TestSnapshots_RemovalFreesFileInSteps(t *testing.T) {
	t.Parallel()
	old := writeOldSnapshot(t)
	_, earlierReader, err := old.store.SnapshotStore().Open(old.id)
	noError(t, err)
	noError(t, earlierReader.Close())
	file, err := os.Open(old.path)
	noError(t, err)
	defer file.Close()
	old.replace(t)
	wantBytesLeft(t, file, oldSnapshotBytes%freeStepBytes)
}

func TestSnapshots_RemovalSparesReader(t *testing.T) {
	t.Parallel()
	old := writeOldSnapshot(t)
	_, reader, err := old.store.SnapshotStore().Open(old.id)
	noError(t, err)
	defer reader.Close()
	old.replace(t)
	wantBytesLeft(t, reader, oldSnapshotBytes)
}

func TestSnapshots_RemovalSparesHardLink(t *testing.T) {
	t.Parallel()
	old := writeOldSnapshot(t)
	link := filepath.Join(t.TempDir(), "backup")
	noError(t, os.Link(old.path, link))
	old.replace(t)
	file, err := os.Open(link)
	noError(t, err)
	defer file.Close()
	wantBytesLeft(t, file, oldSnapshotBytes)
}
