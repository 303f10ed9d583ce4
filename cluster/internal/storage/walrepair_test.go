package storage_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// noRotation is a raft-wal metadata store that simulates a crash just before a segment rotation.
type noRotation struct {
	metadb.BoltMetaDB
	segments int
}

func (m *noRotation) CommitState(state types.PersistentState) error {
	if len(state.Segments) > m.segments {
		return errors.New("the process ends here")
	}
	return m.BoltMetaDB.CommitState(state)
}

// fillSegment simulates a crash right after the append that filled the first segment, and returns the last index.
func fillSegment(t *testing.T, cfg storage.Config) (last uint64) {
	t.Helper()
	dir := filepath.Join(cfg.Dir, "wal")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	log, err := wal.Open(dir, wal.WithMetaStore(&noRotation{segments: 1}), wal.WithSegmentSize(cfg.SegmentBytes),
		wal.WithLogger(hclog.NewNullLogger()))
	if err != nil {
		t.Fatal(err)
	}
	for {
		err := log.StoreLogs(filler(last + 1))
		if errors.Is(err, wal.ErrSealed) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		last += 2
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	return last
}

// filler is two entries of 1 KiB.
func filler(first uint64) []*raft.Log {
	logs := entries(first, first+1, 1)
	for _, log := range logs {
		log.Data = bytes.Repeat([]byte{byte(log.Index)}, 1024)
	}
	return logs
}

// readSegment returns the path and the content of a log's only segment.
func readSegment(t *testing.T, dir string) (path string, data []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	if err != nil || len(files) != 1 {
		t.Fatalf("segments %v, %v", files, err)
	}
	data, err = os.ReadFile(files[0])
	noError(t, err)
	return files[0], data
}

// tear corrupts an entry of filler, like a power loss during its append.
func tear(t *testing.T, dir string, index uint64) {
	t.Helper()
	path, data := readSegment(t, dir)
	at := bytes.LastIndex(data, bytes.Repeat([]byte{byte(index)}, 1024))
	clear(data[at : at+512])
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRepairWAL_SealedTailSegment(t *testing.T) {
	t.Parallel()
	for name, torn := range map[string]bool{"complete append": false, "torn append": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := config(t, storage.LogStoreWAL)
			last := fillSegment(t, cfg)
			if torn {
				tear(t, cfg.Dir, last)
				last -= 2 // it was never acknowledged
			}
			s := open(t, cfg)
			wantBounds(t, s, 1, last)
			for range 100 { // past the end of the next segment too
				store(t, s, filler(last+1))
				last += 2
			}
			nowAndReopened(t, cfg, s, func(s *storage.Storage) {
				wantBounds(t, s, 1, last)
				for index := uint64(1); index <= last; index++ {
					var log raft.Log
					if err := s.LogStore().GetLog(index, &log); err != nil || len(log.Data) != 1024 || log.Data[9] != byte(index) {
						t.Fatalf("entry %d: %v", index, err)
					}
				}
			})
		})
	}
}

// appendTwice returns a closed log with the entries 1 and 2 from one append, and 3 and 4 from another.
func appendTwice(t *testing.T) storage.Config {
	t.Helper()
	cfg := config(t, storage.LogStoreWAL)
	s := open(t, cfg)
	store(t, s, filler(1))
	store(t, s, filler(3))
	closeStore(t, s)
	return cfg
}

func TestRepairWAL_ErasesIncompleteAppend(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(dir string){
		"lost sector": func(dir string) { tear(t, dir, 4) },
		"short write": func(dir string) {
			path, data := readSegment(t, dir)
			noError(t, os.Truncate(path, int64(bytes.Index(data, filler(4)[0].Data))))
		},
	} {
		cfg := appendTwice(t)
		damage(cfg.Dir)
		nowAndReopened(t, cfg, open(t, cfg), func(s *storage.Storage) { wantBounds(t, s, 1, 2) })
		if _, data := readSegment(t, cfg.Dir); bytes.Contains(data, filler(3)[0].Data) {
			t.Errorf("%s: the segment keeps an entry of the incomplete append", name)
		}
	}
}

// segmentAsData returns entries that hold the appends of another log, at each alignment.
func segmentAsData(t *testing.T, first uint64) []*raft.Log {
	t.Helper()
	const alignments, usedBytes = 8, 8 << 10
	_, other := readSegment(t, appendTwice(t).Dir)
	logs := entries(first, first+1, 1)
	logs[0].Data = bytes.Repeat(other[:usedBytes+1], alignments)
	logs[1].Extensions = []byte("extension")
	return logs
}

func TestRepairWAL_IgnoresFramesInsideEntries(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreWAL)
	cfg.SegmentBytes = 1 << 20
	s := open(t, cfg)
	store(t, s, filler(1))
	store(t, s, append(segmentAsData(t, 3), filler(5)...))
	closeStore(t, s)
	tear(t, cfg.Dir, 6)
	nowAndReopened(t, cfg, open(t, cfg), func(s *storage.Storage) { wantBounds(t, s, 1, 2) })
}

func TestWAL_ReturnsMaskedEntriesUnchanged(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreWAL)
	logs := segmentAsData(t, 1)
	original := bytes.Clone(logs[0].Data)
	s := open(t, cfg)
	store(t, s, logs)
	if !bytes.Equal(logs[0].Data, original) {
		t.Fatal("the caller's entry was changed")
	}
	nowAndReopened(t, cfg, s, func(s *storage.Storage) {
		for _, want := range logs {
			var got raft.Log
			noError(t, s.LogStore().GetLog(want.Index, &got))
			if !bytes.Equal(got.Data, want.Data) || !bytes.Equal(got.Extensions, want.Extensions) {
				t.Errorf("entry %d differs from the stored one", want.Index)
			}
		}
	})
}

func TestRepairWAL_ReportsCorruptAcknowledgedAppend(t *testing.T) {
	t.Parallel()
	const sectorBytes = 512
	for name, sector := range map[string]int{"file header": 0, "data": 1, "frame header": 2} {
		cfg := appendTwice(t)
		path, damaged := readSegment(t, cfg.Dir)
		clear(damaged[sector*sectorBytes:][:sectorBytes])
		noError(t, os.WriteFile(path, damaged, 0o600))
		if _, err := storage.Open(cfg); !errors.Is(err, storage.ErrDamaged) {
			t.Errorf("%s: got %v, want ErrDamaged", name, err)
		}
		if _, got := readSegment(t, cfg.Dir); !bytes.Equal(got, damaged) {
			t.Errorf("%s: the damaged segment was changed", name)
		}
	}
}
