package storage_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

const largeEntry = 64 << 10

func large(first, last uint64) []*raft.Log {
	logs := entries(first, last, 1)
	for _, log := range logs {
		log.Data = make([]byte, largeEntry)
	}
	return logs
}

func TestBoltStore_LimitsResidentMemory(t *testing.T) {
	t.Parallel()
	cfg := config(t, storage.LogStoreBoltDB)
	s := open(t, cfg)
	const (
		each   = 16
		limit  = 12 << 10 // KiB: the release threshold plus a margin
		enough = 1024
	)
	for first := uint64(1); first <= enough; first += each {
		store(t, s, large(first, first+each-1))
	}
	afterWrites := mappedKiB(t, cfg.Dir)
	var log raft.Log
	for index := uint64(1); index <= enough; index++ { // a follower that is far behind
		if err := s.LogStore().GetLog(index, &log); err != nil || log.Index != index || len(log.Data) != largeEntry {
			t.Fatalf("entry %d: %d with %d bytes, %v", index, log.Index, len(log.Data), err)
		}
	}
	if afterReads := mappedKiB(t, cfg.Dir); afterWrites > limit || afterReads > limit {
		t.Errorf("got %d KiB in memory after the writes and %d after the reads, want at most %d",
			afterWrites, afterReads, limit)
	}
}

// mappedKiB returns the resident size of the mapping of dir's raft.db.
func mappedKiB(t *testing.T, dir string) int {
	t.Helper()
	path, err := filepath.EvalSymlinks(filepath.Join(dir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(smaps), path+"\n")
	_, after, found := strings.Cut(after, "Rss:")
	if !found {
		t.Fatalf("%s is not mapped", path)
	}
	kib, err := strconv.Atoi(strings.Fields(after)[0])
	if err != nil {
		t.Fatal(err)
	}
	return kib
}
