package fsm_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// Each workload fills 24 MB with this many records. A snapshot may retain 16 MiB on the smallest node.
const (
	heldRecords = 3000
	heldBytes   = 8000
)

// fullShop returns an application that exceeds its quota, as after a smaller node has joined. It can still overwrite.
func fullShop(t *testing.T, w workload) *shop {
	t.Helper()
	a := newShop(t, fsm.Options{})
	a.fill(w, heldRecords)
	a.must(reportMemory(256<<20, ""))
	return a
}

func TestSnapshot_IsCanceledWhenItRetainsTooMuch(t *testing.T) {
	t.Parallel()
	fields := func(n int) *fsmpb.Command {
		return ofShop(operation("hset", "large", fmt.Sprint(n), noise(n, heldBytes)), n)
	}
	for name, w := range map[string]workload{
		"sessions": sessionsOfUsers(heldBytes), "strings": plainKeys(heldBytes), "one hash": fields,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := fullShop(t, w)
			s := a.m.Snapshot()
			defer s.Release()
			a.fill(w, heldRecords/10)
			if _, err := s.WriteTo(io.Discard); err != nil {
				t.Fatalf("after a tenth has changed: %v", err)
			}
			a.fill(w, heldRecords)
			_, err := s.WriteTo(io.Discard)
			if session.CodeOf(err) != session.CodeOverloaded || s.Err() == nil {
				t.Errorf("after everything has changed: %v, want overloaded", err)
			}
		})
	}
}

// doAll applies commands whose words are separated by spaces.
func (a *shop) doAll(commands ...string) {
	a.t.Helper()
	for _, command := range commands {
		words := strings.Split(command, " ")
		a.done(operation(words[0], words[1:]...))
	}
}

// The short commands replace 24 MB, and leave the size of each key as it is.
func TestSnapshot_CountsReplacedCollections(t *testing.T) {
	t.Parallel()
	const keys = 80
	element := strings.Repeat("x", 300_000)
	for _, c := range []struct{ add, replace string }{
		{"rpush new ", "rename new %d"}, {"rpush new ", "copy new %d replace"}, {"sadd new ", "sunionstore %d new"},
		{"sadd new ", "sinterstore %d new"}, {"zadd new 1 ", "zrangestore %d new 0 -1"},
	} {
		a := newShop(t, fsm.Options{})
		replaceAll := func() {
			for n := range keys {
				a.doAll(c.add+element, fmt.Sprintf(c.replace, n), "del new")
			}
		}
		replaceAll()
		s := a.m.Snapshot()
		replaceAll()
		a.must(reportMemory(256<<20, ""))
		a.apply()
		if s.Err() == nil {
			t.Errorf("%s: the snapshot was not canceled", c.replace)
		}
		s.Release()
	}
}

// It is not parallel, because it measures the heap.
func TestSnapshot_CountsLeavesOfScatteredEdits(t *testing.T) {
	const fields, perCommand = 50_000, 1000
	a := newShop(t, fsm.Options{})
	setFields := func(count int) {
		for first := 0; first < count; first += perCommand {
			args := []string{"hash"}
			for n := range perCommand {
				args = append(args, fmt.Sprint(first+n), fmt.Sprint(count))
			}
			a.done(operation("hset", args...))
		}
		a.entries = nil
	}
	setFields(fields)
	s := a.m.Snapshot()
	defer s.Release()
	heap, counted := testutil.LiveHeapBytes(), a.m.RetainedBytes()
	setFields(fields / 25)
	heap, counted = testutil.LiveHeapBytes()-heap, a.m.RetainedBytes()-counted
	if counted < heap || counted > 8*heap {
		t.Errorf("the snapshot retains %d bytes, and %d are counted", heap, counted)
	}
}

// The removal copies the whole index of names. The test is not parallel, because it measures the heap.
func TestSnapshot_CountsIndexOfCutSortedSet(t *testing.T) {
	const members = 50_000
	a := newShop(t, fsm.Options{})
	a.addLongMembers("ranking", members)
	a.entries = nil
	s := a.m.Snapshot()
	defer s.Release()
	heap, counted := testutil.LiveHeapBytes(), a.m.RetainedBytes()
	a.doAll(fmt.Sprint("zremrangebyrank ranking 0 ", members/20))
	heap, counted = testutil.LiveHeapBytes()-heap, a.m.RetainedBytes()-counted
	if counted < heap || counted > 2*heap {
		t.Errorf("the snapshot retains %d bytes, and %d are counted", heap, counted)
	}
}

// It is not parallel, because it measures the heap.
func TestSnapshot_CountsBucketsOfScatteredWrites(t *testing.T) {
	const keys = 10_000
	w := func(n int) *fsmpb.Command {
		return ofShop(operation("set", fmt.Sprintf("%064d", n), noise(n, 64), "ex", "600"), n)
	}
	a := newShop(t, fsm.Options{})
	a.fill(w, keys)
	s := a.m.Snapshot()
	defer s.Release()
	heapBefore, countedBefore := testutil.LiveHeapBytes(), a.m.RetainedBytes()
	for _, written := range []int{keys / 100, keys / 10, keys} {
		a.fill(w, written)
		heap, counted := testutil.LiveHeapBytes()-heapBefore, a.m.RetainedBytes()-countedBefore
		if counted < heap || counted > 2*heap {
			t.Errorf("after %d writes, the snapshot retains %d bytes, and %d are counted", written, heap, counted)
		}
	}
}

// Defragmentation pauses while a snapshot runs, which a slow reader can prolong.
func TestSnapshot_IsCanceledWhenHeapGapsTakeTheFreeMemory(t *testing.T) {
	t.Parallel()
	var gapBytes int64
	a := newShop(t, fsm.Options{HeapGapBytes: func() int64 { return gapBytes }})
	a.must(reportMemory(1<<30, ""))
	s := a.m.Snapshot()
	defer s.Release()
	for _, test := range []struct {
		gapBytes int64
		want     session.Code
	}{{400 << 20, ""}, {600 << 20, session.CodeOverloaded}} {
		gapBytes = test.gapBytes
		for range 32 {
			a.apply()
		}
		if got := session.CodeOf(s.Err()); got != test.want {
			t.Errorf("with gaps of %d MiB: got %q, want %q", gapBytes>>20, got, test.want)
		}
	}
}

func TestSnapshot_MayUseFreeMemoryAndIgnoresHotKeys(t *testing.T) {
	t.Parallel()
	w := sessionsOfUsers(heldBytes)
	a := fullShop(t, w)
	s := a.m.Snapshot()
	defer s.Release()
	for _, hot := range []workload{w, sessionsOfUsers(heldBytes / 2)} {
		a.applyEach(hot, make([]int, heldRecords))
	}
	a.must(reportMemory(1<<30, ""))
	a.fill(w, heldRecords)
	if err := s.Err(); err != nil {
		t.Error(err)
	}
}

// gatedWriter blocks until its gate is closed.
type gatedWriter struct {
	bytes.Buffer
	gate chan struct{}
}

func (w *gatedWriter) Write(p []byte) (int, error) {
	<-w.gate
	return w.Buffer.Write(p)
}

func TestPacedSnapshot_DelaysApplyInsteadOfFailing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := sessionsOfUsers(heldBytes)
		a := fullShop(t, w)
		want, s := snapshotOf(t, a.m), a.m.PacedSnapshot()
		file := &gatedWriter{gate: make(chan struct{})}
		var err error
		go func() {
			defer s.Release()
			_, err = s.WriteTo(file)
		}()
		synctest.Wait()
		first, changed := a.m.Index(), false
		go func() {
			a.fill(w, heldRecords)
			changed = true
		}()
		synctest.Wait()
		if changed || a.m.Index() == first {
			t.Errorf("beside a blocked snapshot, %d entries were applied; want some, but not all", a.m.Index()-first)
		}
		close(file.gate)
		synctest.Wait()
		if !changed || err != nil || !bytes.Equal(file.Bytes(), want) {
			t.Errorf("all entries applied: %v; the snapshot has %d bytes of %d: %v", changed, file.Len(), len(want), err)
		}
	})
}

// Gaps and old versions must not both count on the same unused budget.
func TestPacedSnapshot_DelaysApplyWhenHeapGapsTakeTheFreeMemory(t *testing.T) {
	t.Parallel()
	for gapBytes, wantDelay := range map[int64]bool{0: false, 830 << 20: true} {
		synctest.Test(t, func(t *testing.T) {
			w := sessionsOfUsers(heldBytes)
			h := newFakeHeap(t, 1<<30)
			h.fill(w, heldRecords)
			s, file := h.m.PacedSnapshot(), &gatedWriter{gate: make(chan struct{})}
			go func() {
				defer s.Release()
				_, _ = s.WriteTo(file) // TestPacedSnapshot_DelaysApplyInsteadOfFailing checks the result
			}()
			synctest.Wait()
			h.measure(gapBytes)
			isDelayed := true
			go func() {
				h.fill(w, heldRecords)
				isDelayed = false
			}()
			synctest.Wait()
			if isDelayed != wantDelay {
				t.Errorf("with gaps of %d MiB: delayed: %v, want %v", gapBytes>>20, isDelayed, wantDelay)
			}
			close(file.gate)
		})
	}
}

func TestSnapshot_RetainsNothingOfKeysCreatedSince(t *testing.T) {
	t.Parallel()
	for _, removal := range []string{"flushdb", "del"} {
		a := newShop(t, fsm.Options{})
		a.done(operation("set", "old", "1"))
		a.must(reportMemory(256<<20, ""))
		s := a.m.Snapshot()
		for round := range 200 { // many times the limit, if the new keys or their places in the tree counted
			var pairs, keys []string
			for i := range 500 {
				keys = append(keys, fmt.Sprint(round, ":", i))
				pairs = append(pairs, keys[i], strings.Repeat("x", 300))
			}
			a.done(operation("mset", pairs...))
			if removal == "flushdb" {
				keys = nil
			}
			a.done(operation(removal, keys...))
		}
		if err := s.Err(); err != nil {
			t.Errorf("%s: %v", removal, err)
		}
		s.Release()
	}
}

// slowSnapshot is a paced snapshot that advances only while an entry waits for it. It needs a synctest bubble.
type slowSnapshot struct {
	*shop
	gate    chan struct{}
	written atomic.Int64
}

func startSlowSnapshot(t *testing.T, a *shop) *slowSnapshot {
	s, snapshot := &slowSnapshot{shop: a, gate: make(chan struct{})}, a.m.PacedSnapshot()
	t.Cleanup(func() { close(s.gate) })
	go func() {
		defer snapshot.Release()
		_, _ = snapshot.WriteTo(s)
	}()
	synctest.Wait()
	return s
}

func (s *slowSnapshot) Write(p []byte) (int, error) {
	<-s.gate
	s.written.Add(int64(len(p)))
	return len(p), nil
}

// awaitedBytes applies an operation, and returns for how much of the snapshot that has waited.
func (s *slowSnapshot) awaitedBytes(op *fsmpb.Operation) int64 {
	before, applied := s.written.Load(), make(chan struct{})
	go func() {
		defer close(applied)
		s.done(op)
	}()
	for {
		synctest.Wait()
		select {
		case <-applied:
			return s.written.Load() - before
		default:
			s.gate <- struct{}{}
		}
	}
}

func TestPacedSnapshot_LargeDeletionDelaysNoSmallWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startSlowSnapshot(t, fullShop(t, plainKeys(heldBytes)))
		var keys []string
		for n := range heldRecords / 3 {
			keys = append(keys, fmt.Sprint("cache:", n))
		}
		s.done(operation("del", keys...))
		for n := heldRecords - 20; n < heldRecords; n++ {
			if got := s.awaitedBytes(operation("set", fmt.Sprint("cache:", n), "1")); got != 0 {
				t.Fatalf("a small write waited for %d bytes of the snapshot", got)
			}
		}
	})
}

// The snapshot has 40 MB, and may retain 16 MiB. Most of its records are small, and come before or after the others.
func TestPacedSnapshot_DelaysLargeWritesEvenly(t *testing.T) {
	t.Parallel()
	const largeKeys = 80
	write := func(n int) *fsmpb.Operation {
		op := operation("setrange", fmt.Sprint(n), "500000", "x")
		op.Db = 1
		return op
	}
	for _, smallKeysDB := range []uint32{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			a := newShop(t, fsm.Options{})
			for n := range 3000 {
				op := operation("set", fmt.Sprint(n), "1")
				op.Db = smallKeysDB
				a.done(op)
			}
			for n := range largeKeys {
				a.done(write(n))
			}
			a.must(reportMemory(256<<20, ""))
			s := startSlowSnapshot(t, a)
			var longest int64
			for n := range largeKeys {
				longest = max(longest, s.awaitedBytes(write(n)))
			}
			if longest == 0 || longest > 6<<20 {
				t.Errorf("small keys in database %d: an entry waited for %d bytes, want 1 to 6 MiB", smallKeysDB, longest)
			}
		})
	}
}

// The snapshot has one collection of 40 MB, and may retain 16 MiB.
func TestPacedSnapshot_DelaysWritesToCollectionEvenly(t *testing.T) {
	t.Parallel()
	const elements, elementBytes = 400, 100_000
	for kind, commands := range map[string]struct{ add, overwrite string }{
		"hash": {"hset", "hset"}, "list": {"rpush", "lset"},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newShop(t, fsm.Options{})
			for n := range elements {
				args := []string{"large", noise(n, elementBytes)}
				if kind == "hash" {
					args = slices.Insert(args, 1, fmt.Sprint(n))
				}
				a.done(operation(commands.add, args...))
			}
			a.must(reportMemory(256<<20, ""))
			s := startSlowSnapshot(t, a)
			var longest int64
			for n := range elements {
				overwrite := operation(commands.overwrite, "large", fmt.Sprint(n), noise(n+1, elementBytes))
				longest = max(longest, s.awaitedBytes(overwrite))
			}
			if longest == 0 || longest > 6<<20 {
				t.Errorf("%s: an entry waited for %d bytes, want 1 to 6 MiB", kind, longest)
			}
		})
	}
}

// The copies share their memory with the keys that they replace, so the heap does not grow.
func TestSnapshot_RetainsNoMoreThanTheHeapHas(t *testing.T) {
	t.Parallel()
	for _, heapGrows := range []bool{false, true} {
		heapBytes := int64(100 << 20)
		a := newShop(t, fsm.Options{HeapBytes: func() int64 { return heapBytes }})
		a.done(operation("setrange", "large", "1000000", "x"))
		replaceCopies := func() {
			for n := range 24 {
				a.done(operation("copy", "large", fmt.Sprint(n), "replace"))
			}
		}
		replaceCopies()
		a.must(reportMemory(256<<20, ""))
		s := a.m.Snapshot()
		if heapGrows {
			heapBytes += 24 << 20
		}
		replaceCopies()
		if canceled := s.Err() != nil; canceled != heapGrows {
			t.Errorf("the heap grows: %v; the snapshot is canceled: %v", heapGrows, canceled)
		}
		s.Release()
	}
}

// It is not parallel, because it counts the allocations of the process.
func TestSnapshot_AllocatesNothingPerElement(t *testing.T) {
	const elements = 20_000
	a := newShop(t, fsm.Options{})
	args := []string{"list"}
	for i := range elements {
		args = append(args, fmt.Sprint(i))
	}
	a.done(operation("rpush", args...))
	s := a.m.Snapshot()
	defer s.Release()
	allocations := testing.AllocsPerRun(1, func() {
		if _, err := s.WriteTo(io.Discard); err != nil {
			t.Error(err)
		}
	})
	if allocations > elements/20 {
		t.Errorf("got %.0f allocations for %d elements", allocations, elements)
	}
}

// It is not parallel, because it counts the allocations of the process.
func TestRestore_BuildsNoCollectionOfSessionKey(t *testing.T) {
	const members = 2000
	allocationsWith := func(n int) float64 {
		a := newShop(t, fsm.Options{})
		args := []string{sessionKey(1)}
		for i := range n {
			args = append(args, fmt.Sprintf("%040d", i)) // together too long to be compressed
		}
		a.done(operation("sadd", args...))
		snapshot := snapshotOf(t, a.m)
		return testing.AllocsPerRun(1, func() {
			if err := fsm.New(fsm.Options{}).Restore(bytes.NewReader(snapshot)); err != nil {
				t.Error(err)
			}
		})
	}
	if further := allocationsWith(members) - allocationsWith(1); further > members/50 {
		t.Errorf("got %.0f further allocations for %d members", further, members)
	}
}
