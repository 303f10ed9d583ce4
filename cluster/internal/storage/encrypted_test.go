package storage_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

func noError(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func withKeys(t testing.TB, cfg storage.Config, keys ...string) storage.Config {
	t.Helper()
	var err error
	cfg.Keys, err = encryption.ParseKeyring(keys...)
	noError(t, err)
	return cfg
}

// populated returns a closed data directory with a vote, two snapshots and a compacted log.
func populated(t *testing.T, kind, key string) storage.Config {
	t.Helper()
	cfg := withKeys(t, config(t, kind), key)
	s := open(t, cfg)
	store(t, s, entries(1, 50, 3))
	snapshot(t, s, 20, 3)
	snapshot(t, s, 30, 3)
	noError(t, s.LogStore().DeleteRange(1, 9), s.StableStore().SetUint64([]byte("CurrentTerm"), 3),
		s.StableStore().SetUint64([]byte("LastVoteTerm"), 3), s.StableStore().Set([]byte("LastVoteCand"), []byte("n2")),
		s.Close())
	return cfg
}

func wantPopulated(t *testing.T, cfg storage.Config) {
	t.Helper()
	s := open(t, cfg)
	defer closeStore(t, s)
	wantBounds(t, s, 10, 50)
	var entry raft.Log
	vote, voteErr := s.StableStore().Get([]byte("LastVoteCand"))
	list, err := s.SnapshotStore().List()
	noError(t, voteErr, err, s.LogStore().GetLog(10, &entry))
	if string(vote) != "n2" || len(list) != 2 || string(entry.Data) != "command" {
		t.Fatalf("got vote %q, %d snapshots, entry %q", vote, len(list), entry.Data)
	}
	meta, source, err := s.SnapshotStore().Open(list[0].ID)
	noError(t, err)
	state, err := io.ReadAll(source)
	noError(t, err, source.Close())
	if string(state) != "state" || meta.Size != int64(len(state)) || meta.Index != 30 {
		t.Errorf("got snapshot %q, %+v", state, meta)
	}
}

func TestOpen_ReencryptsWithTheCurrentKey(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		previous := encryption.None
		cfg := populated(t, kind, previous)
		for _, key := range []string{encryption.NewKey(), encryption.NewKey(), encryption.None} {
			reading := withKeys(t, cfg, key, previous)
			reading.KeepKey = true
			wantPopulated(t, reading)
			_, err := storage.Open(withKeys(t, cfg, key))
			if !errors.Is(err, encryption.ErrKey) && !errors.Is(err, encryption.ErrUnencrypted) {
				t.Fatalf("without the previous key: got %v", err)
			}
			wantPopulated(t, withKeys(t, cfg, key, previous))
			wantPopulated(t, withKeys(t, cfg, key))
			previous = key
		}
	})
}

func TestOpen_ResumesReencryptionAfterACrash(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		previous, key := encryption.NewKey(), encryption.NewKey()
		cfg := populated(t, kind, previous)
		noError(t, os.Rename(populated(t, kind, encryption.NewKey()).Dir, filepath.Join(cfg.Dir, "reencrypted.tmp")))
		wantPopulated(t, withKeys(t, cfg, key, previous))

		files, err := os.ReadDir(cfg.Dir)
		noError(t, err)
		for moved := range len(files) + 1 {
			cfg := populated(t, kind, previous)
			staging := filepath.Join(cfg.Dir, "reencrypted")
			noError(t, os.Rename(populated(t, kind, key).Dir, staging))
			for _, file := range files[:moved] {
				target := filepath.Join(cfg.Dir, file.Name())
				noError(t, os.RemoveAll(target), os.Rename(filepath.Join(staging, file.Name()), target))
			}
			wantPopulated(t, withKeys(t, cfg, key))
		}
	})
}

func TestLog_RejectsAMovedEntry(t *testing.T) {
	t.Parallel()
	cfg := populated(t, storage.LogStoreBoltDB, encryption.NewKey())
	raw, err := raftboltdb.NewBoltStore(filepath.Join(cfg.Dir, "raft.db"))
	noError(t, err)
	var entry raft.Log
	firstKey, lastKey := logBounds(t, raw)
	noError(t, raw.GetLog(firstKey, &entry))
	entry.Index = lastKey
	noError(t, raw.StoreLog(&entry), raw.Close())
	if _, err := storage.Open(cfg); !errors.Is(err, encryption.ErrCorrupt) {
		t.Errorf("got %v, want ErrCorrupt", err)
	}
}

// snapshotFile returns the path of a file in the only snapshot of an index.
func snapshotFile(t *testing.T, cfg storage.Config, index int, name string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(cfg.Dir, "snapshots", fmt.Sprintf("*-%d-*", index), name))
	if err != nil || len(paths) != 1 {
		t.Fatalf("%s of snapshot %d: got %v, %v", name, index, paths, err)
	}
	return paths[0]
}

func TestOpen_ReencryptionKeepsUnreadableSnapshot(t *testing.T) {
	t.Parallel()
	cfg := populated(t, storage.LogStoreBoltDB, encryption.None)
	s := open(t, cfg)
	noError(t, s.LogStore().DeleteRange(10, 25), s.Close())
	path := snapshotFile(t, cfg, 30, "meta.json")
	noError(t, os.Rename(path, path+".away"))
	cfg = withKeys(t, cfg, encryption.NewKey(), encryption.None)
	if _, err := storage.Open(cfg); !errors.Is(err, storage.ErrDamaged) {
		t.Fatalf("got %v, want ErrDamaged", err)
	}
	noError(t, os.Rename(path+".away", path))
	s = open(t, cfg)
	defer closeStore(t, s)
	if got := listed(t, s); !slices.Equal(got, []uint64{30, 20}) {
		t.Errorf("got snapshots %v, want 30 and 20", got)
	}
}

func TestOpen_ReencryptionOmitsDamagedSnapshotThatIsNotNeeded(t *testing.T) {
	t.Parallel()
	for damaged, want := range map[int]uint64{20: 30, 30: 20} {
		cfg := populated(t, storage.LogStoreBoltDB, encryption.None)
		noError(t, os.Truncate(snapshotFile(t, cfg, damaged, "state.bin"), 1))
		s := open(t, withKeys(t, cfg, encryption.NewKey(), encryption.None))
		if got := listed(t, s); !slices.Equal(got, []uint64{want}) {
			t.Errorf("got snapshots %v, want only %d", got, want)
		}
		closeStore(t, s)
	}
}
