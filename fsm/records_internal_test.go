package fsm

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestRecordsFollowAMap: places are never given out twice, snapshots keep what they saw, and empty chunks go.
func TestRecordsFollowAMap(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(7, 8))
	var r records[uint64]
	var beside chunked[uint64]
	want := map[uint32]uint64{}
	shared := uint64(0)
	var frozenThen frozen[uint64]
	var then map[uint32]uint64
	for step := uint64(1); step < 60_000; step++ {
		if step%1000 == 0 {
			shared++
			for i, v := range then {
				if *frozenThen.at(i) != v {
					t.Fatalf("step %d: a snapshot's record has changed", step)
				}
			}
			frozenThen, then = r.freeze(), maps.Clone(want)
		}
		// It grows to thousands and shrinks to few, again and again.
		if grows := step/10_000%2 == 0; random.IntN(10) < 7 == grows || len(want) == 0 {
			i := r.take(shared)
			beside.accompany(i)
			if _, used := want[i]; used || i == 0 || *r.at(i) != 0 || *beside.at(i) != 0 {
				t.Fatalf("step %d: place %d is not free", step, i)
			}
			*r.mut(i, shared), *beside.at(i) = step, step
			want[i] = step
			continue
		}
		for i, v := range want {
			if *r.at(i) != v || *beside.at(i) != v {
				t.Fatalf("step %d: the record at %d has changed", step, i)
			}
			*r.mut(i, shared), *beside.at(i) = 0, 0
			if r.give(i) {
				beside.leave(i)
			}
			delete(want, i)
			break
		}
	}
	for i := range want {
		*r.mut(i, shared) = 0
		r.give(i)
	}
	kept := 0
	for _, chunk := range r.chunks {
		if chunk != r.none {
			kept++
		}
	}
	if len(r.chunks) < 100 || kept > 2 { // that of index 0, and one to spare
		t.Errorf("%d of %d chunks have memory, and none has a record", kept, len(r.chunks))
	}
}

// TestABlobThatComesAndGoesCostsNoMemoryEachTime: an application writes one large value again and again.
// It runs alone, because it counts allocations.
func TestABlobThatComesAndGoesCostsNoMemoryEachTime(t *testing.T) {
	var a arena
	large := make([]byte, blobSizes[largeClass-1]-blobHeader)
	var kept []blobRef
	for range 100 {
		kept = append(kept, a.put(large))
	}
	for _, ref := range kept {
		a.drop(ref, 0)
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
	if n := testing.AllocsPerRun(100, func() { a.drop(a.put(large), 0) }); n != 0 {
		t.Errorf("%v allocations for a blob that comes and goes", n)
	}
}

func TestATableShrinks(t *testing.T) {
	t.Parallel()
	var table table
	random := rand.New(rand.NewPCG(3, 3))
	hashes := make([]uint64, 100_000)
	for i := range hashes {
		hashes[i] = random.Uint64()
		table.insert(hashes[i], uint32(i+1))
	}
	const rest = 1000
	for i, hash := range hashes[rest:] {
		table.remove(hash, uint32(i+1+rest))
	}
	size := 0
	for _, shard := range table.shards {
		size += len(shard.entries)
	}
	if most := tableShards*tableMinSize + rest*tableSparse; size > most {
		t.Errorf("%d places for %d entries, want %d at most", size, rest, most)
	}
	if !slices.ContainsFunc(hashes[:rest], func(hash uint64) bool {
		return table.find(hash, func(uint32) bool { return true }) == 0
	}) {
		return
	}
	t.Error("an entry was lost")
}
