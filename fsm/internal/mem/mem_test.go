package mem

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestTable_MatchesMap(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var table Table[uint32]
	// Few hashes in few shards, so that probes collide and wrap around.
	want := map[uint64]uint32{}
	hashes := make([]uint64, 3000)
	for i := range hashes {
		hashes[i] = random.Uint64N(3)<<56 | random.Uint64N(64)<<26 | uint64(i)
	}
	for slot := uint32(1); slot < 60_000; slot++ {
		hash := hashes[random.IntN(len(hashes))]
		old, there := want[hash]
		switch {
		case !there:
			table.Insert(hash, slot)
			want[hash] = slot
		case random.IntN(3) == 0:
			table.Replace(hash, old, slot)
			want[hash] = slot
		default:
			table.Remove(hash, old)
			delete(want, hash)
		}
		probe := hashes[random.IntN(len(hashes))]
		got := table.Find(probe, func(s uint32) bool { return s == want[probe] })
		if got != want[probe] || table.Len != len(want) {
			t.Fatalf("step %d: found %d of %d, want %d of %d", slot, got, table.Len, want[probe], len(want))
		}
	}
}

func TestSeqLog_MatchesSortedList(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	var log SeqIndex[uint32]
	var want []uint64
	last, jumps := uint64(0), 0
	check := func() {
		t.Helper()
		var got []uint64
		for c := log.Seek(0); ; c = log.Next(c) {
			seq, slot, ok := log.Get(c)
			if !ok {
				break
			}
			if slot != uint32(seq)|1 {
				t.Fatalf("%d has slot %d", seq, slot)
			}
			got = append(got, seq)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%d in the log, want %d", len(got), len(want))
		}
		if limit := len(want)/(seqRun/8) + 2 + jumps; len(log.runs) > limit {
			t.Fatalf("%d runs for %d sessions: they do not merge", len(log.runs), len(want))
		}
	}
	for round := range 40 {
		for range random.IntN(2000) {
			last += 1 + random.Uint64N(3)
			if random.IntN(5000) == 0 {
				last += 1 << 33 // beyond what one run can span
				jumps++
			}
			log.Append(last, uint32(last)|1)
			want = append(want, last)
		}
		for n := random.IntN(len(want) + 1); n > 0; n-- {
			i := random.IntN(len(want))
			if round%3 == 0 {
				i = min(i, 5) // prefer the oldest
			}
			log.Remove(want[i])
			want = slices.Delete(want, i, i+1)
		}
		check()
		probe := random.Uint64N(last + 2)
		seq, _, ok := log.Get(log.Seek(probe))
		if i, _ := slices.BinarySearch(want, probe); ok != (i < len(want)) || (ok && seq != want[i]) {
			t.Fatalf("seek %d found %d %v", probe, seq, ok)
		}
		if _, there := slices.BinarySearch(want, probe); (log.Find(probe) != 0) != there {
			t.Fatalf("find %d: got %v, want %v", probe, !there, there)
		}
	}
}

func TestArena_KeepsBlobsForSnapshots(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(5, 6))
	type snapshot struct {
		generation uint64
		frozen     FrozenArena
		blobs      map[Ref][]byte
	}
	var a Arena
	var sharing SnapshotTracker
	var running []snapshot
	now := map[Ref][]byte{}
	for step := range 6000 {
		oldest, newest := sharing.ActiveGenerationRange()
		a.SetActiveSnapshotRange(oldest, newest)
		a.Reclaim(oldest)
		for range random.IntN(8) {
			b := bytes.Repeat([]byte{byte(step)}, random.IntN(1+(128<<10)>>random.IntN(14)))
			if ref := a.Put(b); ref != 0 {
				if _, used := now[ref]; used {
					t.Fatalf("step %d: blob %d was given out twice", step, ref)
				}
				now[ref] = b
			}
		}
		for ref, b := range now {
			if random.IntN(3) == 0 {
				break
			}
			if !bytes.Equal(a.Get(ref), b) {
				t.Fatalf("step %d: a blob has changed", step)
			}
			a.Free(ref)
			delete(now, ref)
		}
		switch {
		case random.IntN(20) == 0 && len(running) < 3:
			copied := map[Ref][]byte{}
			for ref, b := range now {
				copied[ref] = b
			}
			running = append(running, snapshot{sharing.Begin(), a.Freeze(), copied})
		case random.IntN(20) == 0 && len(running) > 0:
			i := random.IntN(len(running))
			for ref, b := range running[i].blobs {
				if !bytes.Equal(running[i].frozen.Get(ref), b) {
					t.Fatalf("step %d: a snapshot's blob has changed", step)
				}
			}
			sharing.End(running[i].generation)
			running = slices.Delete(running, i, i+1)
		}
	}
	for _, s := range running {
		sharing.End(s.generation)
	}
	a.SetActiveSnapshotRange(0, 0)
	for len(a.deferred) > 0 {
		a.Reclaim(0)
	}
	occupied := int64(0)
	for _, b := range now {
		occupied += BlobSize(len(b))
	}
	if a.Bytes != occupied {
		t.Fatalf("%d bytes are counted, %d are occupied", a.Bytes, occupied)
	}
}

func TestArena_SizeClassesWasteLittle(t *testing.T) {
	t.Parallel()
	if got := Ref(largeClass << blobIndexBits).class(); got != largeClass {
		t.Errorf("a Ref of class %d has class %d", largeClass, got)
	}
	for length := 256; length <= 16<<10; length++ {
		if size := int(BlobSize(length)) - blobHeader; size < length || size > length+length/8 {
			t.Fatalf("a blob of %d bytes has a cell for %d", length, size)
		}
	}
	for class, size := range blobSizes {
		if slab := size * int(cellsPerSlab(class)); slab%(8<<10) != 0 {
			t.Errorf("a slab of %d-byte cells has %d bytes, which leaves part of a page unused", size, slab)
		}
	}
}

// Slots are never allocated twice, snapshots are stable, and empty chunks are released.
func TestRecords_MatchesMap(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(7, 8))
	var r Pool[uint32, uint64]
	var beside Array[uint32, uint64]
	r.Attach(&beside)
	want := map[uint32]uint64{}
	shared := uint64(0)
	var frozenThen FrozenArray[uint32, uint64]
	var then map[uint32]uint64
	relocate := r.Relocation()
	for step := uint64(1); step < 60_000; step++ {
		if step%1000 == 0 {
			shared++
			for i := range frozenThen.Len {
				if *frozenThen.At(i) != then[i] {
					t.Fatalf("step %d: a snapshot's record has changed", step)
				}
			}
			frozenThen, then = r.Freeze(), maps.Clone(want)
		}
		switch n := random.IntN(100); {
		case n < 20:
			r.PackNext()
		case n < 30 && !relocate():
			relocate = r.Relocation()
		}
		// It grows to thousands and shrinks to few, again and again.
		if grows := step/10_000%2 == 0; random.IntN(10) < 7 == grows || len(want) == 0 {
			i := r.Alloc(shared)
			if _, used := want[i]; used || i == 0 || *r.At(i) != 0 || *beside.At(i) != 0 {
				t.Fatalf("step %d: place %d is not free", step, i)
			}
			*r.Mutable(i, shared), *beside.At(i) = step, step
			want[i] = step
			continue
		}
		for i, v := range want {
			if *r.At(i) != v || *beside.At(i) != v {
				t.Fatalf("step %d: the record at %d has changed", step, i)
			}
			*r.Mutable(i, shared), *beside.At(i) = 0, 0
			r.Release(i)
			delete(want, i)
			break
		}
	}
	for i := range want {
		*r.Mutable(i, shared) = 0
		r.Release(i)
	}
	kept := 0
	for i, chunk := range r.chunks {
		if chunk != r.none || r.packedSlots(uint32(i)) != 0 {
			kept++
		}
	}
	if len(r.chunks) < 100 || kept > 2 { // that of index 0, and one to spare
		t.Errorf("%d of %d chunks have memory, and none has a record", kept, len(r.chunks))
	}
}

// Callers hold pointers to records while they add and remove others.
func TestPool_AllocAndReleaseMoveNoRecord(t *testing.T) {
	t.Parallel()
	var r Pool[uint32, uint64]
	kept, removed := r.Alloc(0), r.Alloc(0)
	r.PackNext()
	if got := r.SpareBytes(); got != 0 {
		t.Fatalf("a packed pool has %d spare bytes", got)
	}
	record := r.At(kept)
	r.Release(removed)
	for range 2 * chunkLen {
		r.Alloc(0)
	}
	if r.At(kept) != record {
		t.Error("the record has moved")
	}
}

// An application rewrites one large value repeatedly. The test is not parallel, because it counts allocations.
func TestArena_RewriteDoesNotAllocate(t *testing.T) {
	var a Arena
	large := make([]byte, blobSizes[largeClass-1]-blobHeader)
	var kept []Ref
	for range 100 {
		kept = append(kept, a.Put(large))
	}
	for _, ref := range kept {
		a.Free(ref)
	}
	class := kept[0].class()
	withMemory := func() (n int) {
		for _, slab := range a.classes[class].slabs {
			if slab != nil {
				n++
			}
		}
		return n
	}
	if withMemory() > 2 { // that of index 0, and one to spare
		t.Errorf("%d slabs have memory, and none has a blob", withMemory())
	}
	if n := testing.AllocsPerRun(100, func() { a.Free(a.Put(large)) }); n != 0 {
		t.Errorf("%v allocations for a blob that comes and goes", n)
	}
}

// No compaction moves a large blob, so it must not share its span. The test is not parallel: it measures the heap.
func TestArena_FreedLargeBlobsLeaveNoGaps(t *testing.T) {
	const count, slackBytes = 1200, 1 << 20
	for _, length := range []int{18_000, 18_800, 20_200, 21_500, 27_000, 28_000, 33_000} { // one for each size class of Go
		var a Arena
		blob, refs := make([]byte, length), make([]Ref, count)
		before := testutil.UsedSpanBytes()
		for i := range refs {
			refs[i] = a.Put(blob)
		}
		for i, ref := range refs {
			if i%4 != 0 {
				a.Free(ref)
			}
		}
		if got := testutil.UsedSpanBytes() - before; got > a.Bytes+slackBytes {
			t.Errorf("blobs of %d bytes occupy %d bytes, but are charged %d", length, got, a.Bytes)
		}
		runtime.KeepAlive(&a)
	}
}

func TestTable_Shrinks(t *testing.T) {
	t.Parallel()
	var table Table[uint32]
	random := rand.New(rand.NewPCG(3, 3))
	hashes := make([]uint64, 100_000)
	for i := range hashes {
		hashes[i] = random.Uint64()
		table.Insert(hashes[i], uint32(i+1))
	}
	const rest = 1000
	for i, hash := range hashes[rest:] {
		table.Remove(hash, uint32(i+1+rest))
	}
	size := 0
	for _, shard := range table.shards {
		size += len(shard.entries)
	}
	if limit := tableShards*tableMinSize + rest*tableSparse; size > limit {
		t.Errorf("%d places for %d entries, want %d at most", size, rest, limit)
	}
	if !slices.ContainsFunc(hashes[:rest], func(hash uint64) bool {
		return table.Find(hash, func(uint32) bool { return true }) == 0
	}) {
		return
	}
	t.Error("an entry was lost")
}

func TestArena_SnapshotsPinOnlyBlobsThatTheyRead(t *testing.T) {
	t.Parallel()
	var a Arena
	value := func(n uint64) []byte { return bytes.Repeat([]byte{byte(n)}, 10_000) }
	first := a.Put(value(0))
	slow, ref := a.Freeze(), first
	overwrite := func(newest, n uint64) {
		a.SetActiveSnapshotRange(1, newest)
		a.Reclaim(1)
		a.Free(ref)
		ref = a.Put(value(n))
	}
	for generation := uint64(2); generation < 100; generation++ {
		overwrite(1, generation)
		short, frozen := a.Freeze(), ref
		overwrite(generation, 200)
		overwrite(generation, 201)
		if !bytes.Equal(short.Get(frozen), value(generation)) || !bytes.Equal(slow.Get(first), value(0)) {
			t.Fatalf("a blob changed during snapshot %d", generation)
		}
	}
	if got := len(a.classes[ref.class()].slabs); got != 1 {
		t.Errorf("one value occupies %d slabs, want 1", got)
	}
}
