package storage

import (
	"errors"
	"math"
	"os"
	"testing"

	"github.com/hashicorp/raft"
)

func openTestBolt(t *testing.T) *boltStore {
	t.Helper()
	s, err := openBolt(Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// appendSizes appends entries of the given sizes in one transaction, and returns the bytes of the pages that it wrote.
func appendSizes(t *testing.T, s *boltStore, sizes ...int) (written int) {
	t.Helper()
	index, err := s.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	var logs []*raft.Log
	for _, size := range sizes {
		index++
		logs = append(logs, &raft.Log{Index: index, Term: 1, Data: make([]byte, size)})
	}
	before := s.Stats()
	if err := s.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	after := s.Stats()
	return int(after.TxStats.GetPageAlloc() - before.TxStats.GetPageAlloc())
}

func TestBoltStore_WritesLargeEntriesOnce(t *testing.T) {
	t.Parallel()
	const small = 100
	overhead := 16 * os.Getpagesize() // branches, padding, and the rest of each leaf's last page
	large := 4 * overhead
	s := openTestBolt(t)
	for smallBetween := range 6 { // moves the large entries through all positions in a leaf
		for _, batch := range [][]int{{large}, {large}, {large, small}, {small, large}, {large, large, large}} {
			limit := overhead
			for _, size := range batch {
				limit += size
			}
			if got := appendSizes(t, s, batch...); got > limit {
				t.Errorf("entries of %v bytes: wrote %d bytes, want at most %d", batch, got, limit)
			}
			for range smallBetween {
				if got := appendSizes(t, s, small); got > overhead {
					t.Errorf("a small entry after %v: wrote %d bytes, want at most %d", batch, got, overhead)
				}
			}
		}
	}
}

func TestBoltStore_DeletesPaddingWithItsEntry(t *testing.T) {
	t.Parallel()
	s := openTestBolt(t)
	for range 5 {
		appendSizes(t, s, paddedEntryBytes)
	}
	for _, step := range []struct{ from, to, wantFirst, wantLast uint64 }{
		{from: maxLogIndex + 1, to: math.MaxUint64, wantFirst: 1, wantLast: 5},
		{from: 1, to: 2, wantFirst: 3, wantLast: 5},
		{from: 5, to: 5, wantFirst: 3, wantLast: 4},
		{from: 0, to: math.MaxUint64},
	} {
		if err := s.DeleteRange(step.from, step.to); err != nil {
			t.Fatal(err)
		}
		first, last, err := logBounds(s)
		if err != nil || first != step.wantFirst || last != step.wantLast {
			t.Errorf("%+v: got entries %d to %d, %v", step, first, last, err)
		}
	}
}

func TestBoltStore_RejectsIndexWithoutKey(t *testing.T) {
	t.Parallel()
	s := openTestBolt(t)
	appendSizes(t, s, 1)
	const wrapsToFirst = 2*(maxLogIndex+1) + 1
	if err := s.StoreLog(&raft.Log{Index: wrapsToFirst}); err == nil {
		t.Error("store: got no error")
	}
	if err := s.GetLog(wrapsToFirst, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("get: got %v, want ErrLogNotFound", err)
	}
}
