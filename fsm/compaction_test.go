package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// Not parallel: it measures the heap.
func TestCompaction_BoundsMemoryWhileAllValuesChangeSize(t *testing.T) {
	const count = 10_000
	empty := testutil.LiveHeapBytes()
	a := newShop(t, fsm.Options{})
	a.fill(sessionsOfUsers(4000), count)
	order := rand.New(rand.NewPCG(1, 2)).Perm(count)
	for done := 0; done < count; done += count / 10 {
		a.applyEach(sessionsOfUsers(3500), order[done:done+count/10])
		if heap, accounted := testutil.LiveHeapBytes()-empty, a.m.MemoryBytes(); heap > accounted+12<<20 {
			t.Fatalf("after %d changes, the heap has %d bytes for a state of %d", done, heap, accounted)
		}
	}
	for n := 1; n <= count; n += 97 {
		a.wantText(n, noise(n, 3500))
	}
}

// A replica that has just been restored has nothing to compact, and serves as the control.
func TestCompaction_ChangesNoContent(t *testing.T) {
	t.Parallel()
	const count = 3000
	withBlobs := func(n int) *fsmpb.Command {
		c := trustedLogin(n, fmt.Sprint("user", n))
		c.UserAgent, c.Label = fmt.Sprint("agent ", n), fmt.Sprint("label ", n)
		c.Attributes = []*fsmpb.Attribute{{Name: "a", Value: fmt.Appendf(nil, `"%03000d"`, n)}}
		return create(c)
	}
	l := newLog(t, fsm.Options{})
	l.fill(withBlobs, count)
	l.entries = nil
	var logouts []*fsmpb.Command
	for n := 1; n <= count; n++ {
		if n%8 != 0 {
			logouts = append(logouts, revokeKey(n))
		}
	}
	l.apply(logouts...)
	control := restored(t, snapshotOf(t, l.m), fsm.Options{})
	before := l.m.Stats().FragmentedBytes
	for range 10 {
		l.apply()
		if _, err := control.Apply(l.index, term, l.entries[len(l.entries)-1]); err != nil {
			t.Fatal(err)
		}
	}
	if after := l.m.Stats().FragmentedBytes; before < 6<<20 || after > before/20 {
		t.Errorf("fragmentation went from %d to %d bytes", before, after)
	}
	if !bytes.Equal(snapshotOf(t, l.m), snapshotOf(t, control)) || l.m.MemoryBytes() != control.MemoryBytes() {
		t.Error("the compacted state differs from the control")
	}
}

const (
	tinySessions  = 60_000 // a pass without writes takes 60 entries to get past these
	largeSessions = 3000   // 49 MB, which follow them
)

// newShopWithLargeSessions returns an application with tinySessions and largeSessions.
func newShopWithLargeSessions(t *testing.T) *shop {
	t.Helper()
	a := newShop(t, fsm.Options{})
	a.fill(sessionsOfUsers(1), tinySessions)
	a.applyEach(sessionsOfUsers(16_000), numbersFrom(tinySessions, largeSessions))
	return a
}

func numbersFrom(first, count int) []int {
	numbers := make([]int, count)
	for i := range numbers {
		numbers[i] = first + i
	}
	return numbers
}

// thinOut deletes the given sessions in one entry, except for one of each slab.
func (a *shop) thinOut(numbers []int) {
	var deletions []*fsmpb.Command
	for _, n := range numbers {
		if n%16 != 0 {
			deletions = append(deletions, ofShop(operation("del", sessionKey(n+1)), n))
		}
	}
	a.apply(deletions...)
	a.entries = nil
}

// growByShortCommands stores 4 MB with each of count entries.
func (a *shop) growByShortCommands(count int) {
	a.t.Helper()
	for n := range count {
		a.doAll(fmt.Sprintf("setrange grown%d 3999999 x", n))
	}
}

// Not parallel: it measures the heap.
func TestCompaction_ReleasesDeletedSessionsBeforeTheirMemoryIsUsedAgain(t *testing.T) {
	large := numbersFrom(tinySessions, largeSessions)
	for name, remove := range map[string]func(*shop){
		"at once": func(a *shop) { a.thinOut(large) },
		"during a pass": func(a *shop) {
			a.thinOut(large[:largeSessions/5])
			a.thinOut(large[largeSessions/5:])
			for range 100 {
				a.apply()
			}
		},
		"during a snapshot": func(a *shop) {
			defer a.m.Snapshot().Release()
			a.fill(sessionsOfUsers(1), tinySessions) // their old blobs are reclaimed first
			a.thinOut(large)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newShopWithLargeSessions(t)
			overhead := testutil.LiveHeapBytes() - a.m.MemoryBytes()
			remove(a)
			a.growByShortCommands(4)
			if unused := testutil.LiveHeapBytes() - a.m.MemoryBytes() - overhead; unused > 12<<20 {
				t.Errorf("the heap has %d unused bytes", unused)
			}
		})
	}
}

// copyAfterDeletions deletes 46 MB of sessions, and then stores 12 MB with a command that does almost no work. That is
// enough to end a pass. It returns the work of the next entry.
func (a *shop) copyAfterDeletions() keyspace.Work {
	for range 12 {
		a.done(operation("rpush", "list", strings.Repeat("x", 1e6)))
	}
	a.thinOut(numbersFrom(tinySessions, largeSessions))
	a.doAll("copy list copy")
	return a.apply().Work
}

func TestCompaction_CheapGrowthIsPaidForOverTime(t *testing.T) {
	t.Parallel()
	const maxWork = keyspace.Work(1_000_000) // a whole pass has 7,000,000
	a := newShopWithLargeSessions(t)
	work := a.copyAfterDeletions()
	if fragmented := a.m.Stats().FragmentedBytes; work == 0 || work > maxWork || fragmented < 30<<20 {
		t.Errorf("after the copy: got the work %d and %d fragmented bytes, want a small part of a pass", work, fragmented)
	}
	for range 10 {
		a.clock += 4
		if work := a.apply().Work; work > keyspace.WorkOf(time.Millisecond)+maxWork {
			t.Errorf("after 4 ms: got the work %d, want a quarter of that time", work)
		}
	}
	if got := a.m.Stats().FragmentedBytes; got > 4<<20 {
		t.Errorf("after 40 ms: got %d fragmented bytes", got)
	}
}

func TestCompaction_LaggingPassNamesItsCauseOnlyOnFullNode(t *testing.T) {
	t.Parallel()
	for spareBytes, want := range map[int64]string{1 << 20: "shop", 200 << 20: ""} {
		h := newFakeHeap(t, 16<<30)
		h.fill(sessionsOfUsers(1), tinySessions)
		h.applyEach(sessionsOfUsers(16_000), numbersFrom(tinySessions, largeSessions))
		h.copyAfterDeletions()
		report := reportMemory(16<<30, "")
		report.GetReportMemory().StoreBytes = 8 * (h.m.MemoryBytes() + spareBytes)
		h.must(report)
		h.measure(0)
		if got := h.m.FragmentingApplication(); got != want {
			t.Errorf("with %d spare bytes: got the cause %q, want %q", spareBytes, got, want)
		}
		h.clock += 100
		h.apply()
		if h.m.IsDefragBehind() {
			t.Errorf("with %d spare bytes: the pass is still behind after 100 ms", spareBytes)
		}
	}
}

// Each round leaves about 10 MB of gaps in another size class, which a single snapshot may retain on any node.
func TestCompaction_OverlappingSnapshotsDoNotSuspendItForGood(t *testing.T) {
	t.Parallel()
	const rounds, roundBytes, maxGapBytes = 14, 11_000_000, 80 << 20
	h := newFakeHeap(t, 320<<20) // a budget of 56 MiB
	older := h.m.Snapshot()
	rejected := 0
	for round := range rounds {
		valueBytes := max(16_000-1024*round, 8000-512*(round-8))
		numbers := numbersFrom(round*10_000, roundBytes/valueBytes)
		h.applyEach(sessionsOfUsers(valueBytes), numbers)
		h.thinOut(numbers)
		h.clock += 100
		h.measure(0)
		newer := h.m.Snapshot()
		if session.CodeOf(newer.Err()) == session.CodeOverloaded {
			rejected++
		}
		older.Release()
		older = newer
		if got := h.m.Stats().FragmentedBytes; got > maxGapBytes {
			t.Fatalf("round %d: %d bytes are fragmented", round, got)
		}
	}
	older.Release()
	if rejected == 0 || rejected > rounds/2 {
		t.Errorf("%d of %d snapshots were rejected, want a few", rejected, rounds)
	}
}

func TestCompaction_SlowSnapshotYieldsWhenGapsTakeTheFreeMemory(t *testing.T) {
	t.Parallel()
	h, large := newFakeHeap(t, 16<<30), numbersFrom(0, largeSessions)
	h.applyEach(sessionsOfUsers(16_000), large)
	h.thinOut(large)
	s := h.m.Snapshot()
	defer s.Release()
	h.must(reportMemory(288<<20, "")) // a budget of 28 MiB, beside 45 of gaps
	h.measure(0)
	for second := 1; second <= 11; second++ {
		if !h.m.IsDefragBehind() || s.Err() != nil {
			t.Fatalf("before second %d: behind: %v; the snapshot has the error %v", second, h.m.IsDefragBehind(), s.Err())
		}
		h.clock += 1000
		h.apply()
	}
	h.clock += 100
	h.measure(0)
	if session.CodeOf(s.Err()) != session.CodeOverloaded || h.m.IsDefragBehind() {
		t.Errorf("after 11 s: behind: %v; the snapshot has the error %v", h.m.IsDefragBehind(), s.Err())
	}
}

// Sessions that shrink leave gaps although their application does not grow.
func TestMostAllocatedBytes_CountsSessionsThatChangeTheirSize(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.fill(sessionsOfUsers(16_000), 10)
	for _, step := range []struct{ valueBytes, minBytes, maxBytes int64 }{{15_999, 0, 0}, {8000, 80_000, 100_000}} {
		_, before := a.m.MostAllocatedBytes()
		a.fill(sessionsOfUsers(int(step.valueBytes)), 10)
		if _, after := a.m.MostAllocatedBytes(); after-before < step.minBytes || after-before > step.maxBytes {
			t.Errorf("%+v: got %d more bytes", step, after-before)
		}
	}
}

// A snapshot suspends compaction, so the quota that a deletion has freed is not free memory.
func TestSnapshot_IsCanceledWhenNewDataAndFragmentationTakeTheFreeMemory(t *testing.T) {
	t.Parallel()
	for _, isFragmented := range []bool{false, true} {
		a := newShop(t, fsm.Options{})
		large := numbersFrom(0, 2*largeSessions)
		if isFragmented {
			a.applyEach(sessionsOfUsers(16_000), large)
			a.thinOut(large)
		}
		s := a.m.Snapshot()
		a.must(reportMemory(384<<20, "")) // a budget of 112 MiB
		a.growByShortCommands(10)
		if isCanceled := s.Err() != nil; isCanceled != isFragmented {
			t.Errorf("fragmented: %v; the snapshot has the error %v", isFragmented, s.Err())
		}
		s.Release()
	}
}
