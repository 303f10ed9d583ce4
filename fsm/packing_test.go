package fsm_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// numbersBelow returns the numbers below count that match, in ascending order.
func numbersBelow(count int, match func(n int) bool) (numbers []int) {
	for n := range count {
		if match(n) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// logInInOrder fills consecutive slots of all pools: each session has its own user, and shares its address.
func (l *log) logInInOrder(count int) {
	l.t.Helper()
	l.applyEach(func(n int) *fsmpb.Command {
		c := trustedLogin(n, fmt.Sprint("user", n))
		c.Address = bytesOf(idOf(-n / 2))
		return create(c)
	}, numbersBelow(count, func(int) bool { return true }))
}

// Not parallel: it measures the heap.
func TestPacking_ReleasesRemovedRecords(t *testing.T) {
	const count, maxResidueBytes = 64_000, 40
	for _, keepOneIn := range []int{2, 3, 16} {
		l := newLog(t, fsm.Options{})
		empty := testutil.LiveHeapBytes()
		l.logInInOrder(count)
		l.applyEach(revokeKey, numbersBelow(count, func(n int) bool { return n%keepOneIn != 0 }))
		heap := testutil.LiveHeapBytes() - empty
		residue := (heap - l.m.MemoryBytes() - l.m.Stats().FragmentedBytes) / count
		t.Logf("one in %d is left: %d bytes per slot are not accounted", keepOneIn, residue)
		if residue > maxResidueBytes {
			t.Errorf("got %d bytes per slot, want at most %d", residue, maxResidueBytes)
		}
		for n := range count {
			if _, found := l.m.SessionByKey(keyOf(n + 1)); found != (n%keepOneIn == 0) {
				t.Fatalf("session %d is found: %v", n+1, found)
			}
		}
	}
}

func TestPacking_KeepsPaceWithWrites(t *testing.T) {
	t.Parallel()
	const count = 16_000
	a := newShop(t, fsm.Options{})
	a.logInInOrder(count)
	removed := numbersBelow(count, func(n int) bool { return n%16 != 0 })
	a.applyEach(revokeKey, removed[:2000])
	var logouts []*fsmpb.Command
	for _, n := range removed[2000:] {
		logouts = append(logouts, revokeKey(n+1))
	}
	a.apply(logouts...)
	spare, accounted := a.m.SpareRecordBytes(), a.m.MemoryBytes()
	a.fill(plainKeys(20_000), 50)
	if released, taken := spare-a.m.SpareRecordBytes(), a.m.MemoryBytes()-accounted; released < taken {
		t.Errorf("an entry took %d bytes, and released %d of %d", taken, released, spare)
	}
}

// Not parallel: it measures the heap.
func TestDefragment_ReleasesSpansOfRecords(t *testing.T) {
	const count = 64_000
	var gapBytes int64
	l := newLog(t, fsm.Options{HeapGapBytes: func() int64 { return gapBytes }})
	empty := testutil.UsedSpanBytes()
	l.logInInOrder(count)
	l.applyEach(revokeKey, numbersBelow(count, func(n int) bool { return (n+1)/16%4 != 0 })) // whole chunks
	sparse := testutil.UsedSpanBytes() - empty
	gapBytes = math.MaxInt64
	for range 100 {
		l.apply()
	}
	dense := testutil.UsedSpanBytes() - empty
	t.Logf("the spans of a state of %d bytes went from %d to %d bytes", l.m.MemoryBytes(), sparse, dense)
	if dense > sparse*3/4 {
		t.Error("less than a quarter was released")
	}
}
