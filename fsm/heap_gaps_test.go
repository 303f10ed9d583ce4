package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The passes of a node of smallNodeBytes start at gaps of about 49 MiB, and are behind from 74 MiB on. With
// backlogGapBytes, an application is the cause if it has freed about 2 MiB.
const backlogGapBytes = 80 << 20

// fakeHeap is a shop whose heap has the gaps and garbage collections that a test sets.
type fakeHeap struct {
	*shop
	gapBytes int64
	gcCycles uint64
}

func newFakeHeap(t *testing.T, memoryBytes int64) *fakeHeap {
	t.Helper()
	h := &fakeHeap{}
	h.shop = newShop(t, fsm.Options{
		HeapGapBytes: func() int64 { return h.gapBytes }, GCCycles: func() uint64 { return h.gcCycles },
	})
	h.must(reportMemory(memoryBytes, ""))
	return h
}

// measure applies empty entries until the machine has measured the given gaps.
func (h *fakeHeap) measure(gapBytes int64) {
	h.gapBytes = gapBytes
	h.apply()
	for h.index%16 != 0 {
		h.apply()
	}
}

// repeat runs each command ten times, with the round in place of # and a value of 1 MB in place of $.
func (h *fakeHeap) repeat(commands ...string) {
	h.t.Helper()
	for round := range 10 {
		for _, command := range commands {
			words := strings.Fields(strings.ReplaceAll(command, "#", fmt.Sprint(round)))
			for i := range words {
				words[i] = strings.ReplaceAll(words[i], "$", strings.Repeat(fmt.Sprint(round), 1e6))
			}
			h.done(operation(words[0], words[1:]...))
		}
		h.clock += 10
	}
}

func TestFragmentingApplication_HasFreedPlainKeys(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		commands []string
		want     string
	}{
		"deletion":            {[]string{"set k $", "del k"}, "shop"},
		"flush":               {[]string{"set k $", "flushdb"}, "shop"},
		"expiry":              {[]string{"set k# $ px 1"}, "shop"},
		"another size":        {[]string{"set k $", "set k x"}, "shop"},
		"removed elements":    {[]string{"rpush k x $", "ltrim k 0 0"}, "shop"},
		"replaced elements":   {[]string{"hset k field $"}, "shop"},
		"replaced collection": {[]string{"hsetnx source field $", "copy source k replace"}, "shop"},
		"same size":           {[]string{"set k $", "expire k 60"}, ""},
		"small elements":      {[]string{"hsetnx k large $", "hset k field #"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newFakeHeap(t, smallNodeBytes)
			h.repeat(test.commands...)
			h.measure(backlogGapBytes)
			if got := h.m.FragmentingApplication(); got != test.want || !h.m.IsDefragBehind() {
				t.Errorf("got %q, behind: %v; want %q and true", got, h.m.IsDefragBehind(), test.want)
			}
		})
	}
}

func TestFragmentingApplication_HasFreedMost(t *testing.T) {
	t.Parallel()
	h := newFakeHeap(t, smallNodeBytes)
	h.must(putApplication(application("blog", 1)))
	h.key = 1
	h.repeat("set k $", "del k", "set k $", "del k")
	h.key = 0
	h.repeat("set k $", "del k")
	h.measure(backlogGapBytes)
	if got := h.m.FragmentingApplication(); got != "blog" {
		t.Errorf("got %q, want blog", got)
	}
}

func TestFragmentingApplication_ForgetsMemoryThatLeftNoGaps(t *testing.T) {
	t.Parallel()
	for name, forget := range map[string]func(*fakeHeap){
		"garbage collections": func(h *fakeHeap) {
			for range 3 {
				h.gcCycles++
				h.measure(0)
			}
		},
		"complete passes": func(h *fakeHeap) { h.measure(60 << 20) },
	} {
		h := newFakeHeap(t, smallNodeBytes)
		h.repeat("set k $", "del k")
		forget(h)
		h.measure(backlogGapBytes)
		if got := h.m.FragmentingApplication(); got != "" {
			t.Errorf("after %s: got %q, want none", name, got)
		}
	}
}

func TestIsDefragBehind_OnceGapsTakeUnusedBudget(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		memoryBytes, gapBytes int64
		want                  bool
	}{
		{1 << 30, 770 << 20, false}, // a budget of 672 MiB, and passes from 104 MiB on
		{1 << 30, 780 << 20, true},
		{smallNodeBytes, 70 << 20, false}, // beyond the budget, but within the margin of an ordinary pass
		{smallNodeBytes, backlogGapBytes, true},
	} {
		h := newFakeHeap(t, test.memoryBytes)
		h.measure(test.gapBytes)
		if got := h.m.IsDefragBehind(); got != test.want {
			t.Errorf("gaps of %d MiB in %d MiB: got %v, want %v", test.gapBytes>>20, test.memoryBytes>>20, got, test.want)
		}
		h.measure(0)
		if h.m.IsDefragBehind() {
			t.Error("still behind without gaps")
		}
	}
}

func TestCriticalHeapGapBytes_PrecedeBacklogWithoutAnyEntry(t *testing.T) {
	t.Parallel()
	h := newFakeHeap(t, 1<<30)
	for gapBytes, want := range map[int64]int64{430 << 20: 0, 450 << 20: 450 << 20} {
		h.gapBytes = gapBytes
		if got := h.m.CriticalHeapGapBytes(); got != want {
			t.Errorf("gaps of %d MiB: got %d, want %d", gapBytes>>20, got, want)
		}
	}
}

// Sixteen large entries could fill the memory between two of the regular measurements.
func TestIsDefragBehind_IsMeasuredAfterEachLargeEntry(t *testing.T) {
	t.Parallel()
	h := newFakeHeap(t, smallNodeBytes)
	h.measure(0)
	h.gapBytes = backlogGapBytes
	h.done(operation("setrange", "k", "1000000", "x"))
	if !h.m.IsDefragBehind() {
		t.Error("not behind after a large entry")
	}
}

func TestDefragment_GetsPartOfTheTimeWhileBehind(t *testing.T) {
	t.Parallel()
	h := newFakeHeap(t, smallNodeBytes)
	elements := &fsmpb.Operation{Name: "rpush", Args: make([][]byte, 20_000)}
	for range 20 { // 100 ms of work for a pass
		h.done(elements)
	}
	for _, test := range []struct {
		gapBytes      int64
		elapsed, want time.Duration
	}{
		{60 << 20, time.Second, 250 * time.Microsecond},
		{backlogGapBytes, 0, 250 * time.Microsecond},
		{backlogGapBytes, 20 * time.Millisecond, 5 * time.Millisecond},
		{backlogGapBytes, time.Second, fsm.DefragInterval / 4},
	} {
		h.measure(test.gapBytes)
		h.clock += test.elapsed.Milliseconds()
		const maxExcess = 100_000
		if got, want := h.apply().Work, keyspace.WorkOf(test.want); got < want || got > want+maxExcess {
			t.Errorf("gaps of %d MiB, after %v: got %d units, want %d", test.gapBytes>>20, test.elapsed, got, want)
		}
	}
}
