package storage_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// cleanupBytes is the size of the log or snapshot that is removed. A full node of 1 GiB has that much of each.
const cleanupBytes = 512 << 20

// Measures appends while the log is compacted, with the old entries no longer in the page cache:
// go test ./cluster/internal/storage -run '^$' -bench AppendsDuring -benchtime 1x
func BenchmarkAppendsDuringCompaction(b *testing.B) {
	const entryBytes, batch = 16 << 10, 256
	for b.Loop() {
		s, dir := openForCleanup(b)
		last := uint64(0)
		for ; last*entryBytes < cleanupBytes; last += batch {
			logs := entries(last+1, last+batch, 1)
			for _, log := range logs {
				log.Data = make([]byte, entryBytes)
			}
			noError(b, s.LogStore().StoreLogs(logs))
		}
		evictFromPageCache(b, filepath.Join(dir, "raft.db"))
		measureAppendsDuring(b, s.LogStore(), func() error { return s.LogStore().DeleteRange(1, last-1) })
	}
}

// Measures appends while a new snapshot replaces a large one.
func BenchmarkAppendsDuringSnapshotRemoval(b *testing.B) {
	for b.Loop() {
		s, _ := openForCleanup(b)
		noError(b, s.LogStore().StoreLogs(entries(1, 2, 1)))
		noError(b, writeSnapshot(s, 1, cleanupBytes))
		measureAppendsDuring(b, s.LogStore(), func() error { return writeSnapshot(s, 2, 0) })
	}
}

func openForCleanup(b *testing.B) (_ *storage.Storage, dir string) {
	dir = b.TempDir()
	s, err := storage.Open(storage.Config{Dir: dir, SnapshotRetain: 1, Fatal: func(err error) { b.Error(err) }})
	noError(b, err)
	b.Cleanup(func() { noError(b, s.Close()) })
	return s, dir
}

func writeSnapshot(s *storage.Storage, index uint64, bytes int) error {
	_, transport := raft.NewInmemTransport("")
	sink, err := s.SnapshotStore().Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, transport)
	if err != nil {
		return err
	}
	chunk := make([]byte, 1<<20)
	for range bytes / len(chunk) {
		if _, err := sink.Write(chunk); err != nil {
			return err
		}
	}
	return sink.Close()
}

func evictFromPageCache(b *testing.B, path string) {
	file, err := os.Open(path)
	noError(b, err)
	defer file.Close()
	noError(b, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// measureAppendsDuring appends small entries during cleanup, and for a second afterwards, in which the file system may
// still be working on it.
func measureAppendsDuring(b *testing.B, log raft.LogStore, cleanup func() error) {
	done := make(chan struct{})
	go func() {
		start := time.Now()
		if err := cleanup(); err != nil {
			b.Error(err)
		}
		b.ReportMetric(time.Since(start).Seconds(), "cleanup-s")
		time.AfterFunc(time.Second, func() { close(done) })
	}()
	last, err := log.LastIndex()
	noError(b, err)
	var latencies []time.Duration
	for index := last + 1; ; index++ {
		select {
		case <-done:
			b.ReportMetric(slices.Max(latencies).Seconds()*1000, "max-append-ms")
			return
		case <-time.After(time.Millisecond):
		}
		start := time.Now()
		noError(b, log.StoreLogs(entries(index, index, 1)))
		latencies = append(latencies, time.Since(start))
	}
}
