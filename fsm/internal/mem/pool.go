package mem

import "math/bits"

// Pool is a chunked array whose slots are reused. It frees the memory of empty chunks at once, and that of other free
// slots when its owner packs it. A free slot reads as zero, and must not be written.
type Pool[S Slot, T any] struct {
	Array[S, T]
	places   slotAllocator
	taken    []slotMask // per chunk
	attached []ParallelArray

	lastPacked uint32 // the chunk that PackNext visited last
}

// ParallelArray is an *Array of any type.
type ParallelArray interface {
	ensureAllocated(slot uint32)
	pack(index uint32, slots slotMask)
	recordBytes() int64
}

// Attach makes an empty pool manage the memory of an empty array that is indexed by its slots. Snapshots must not read
// that array.
func (r *Pool[S, T]) Attach(a ParallelArray) { r.attached = append(r.attached, a) }

// Alloc allocates a slot, whose record is zero. It moves no other record.
func (r *Pool[S, T]) Alloc(snapshotGen uint64) S {
	if len(r.chunks) == 0 {
		r.alloc(snapshotGen) // reserve index 0
	}
	return r.alloc(snapshotGen)
}

func (r *Pool[S, T]) alloc(snapshotGen uint64) S {
	index, fresh := r.places.alloc(chunkLen)
	if int(index) == len(r.chunks) {
		r.gens = append(r.gens, 0)
		r.taken = append(r.taken, 0)
	}
	if fresh {
		r.gens[index] = snapshotGen
	}
	at := uint32(bits.TrailingZeros16(uint16(^r.taken[index])))
	r.taken[index] |= 1 << at
	slot := index<<chunkBits | at
	r.ensureAllocated(slot)
	for _, a := range r.attached {
		a.ensureAllocated(slot)
	}
	r.Len = max(r.Len, S(slot)+1)
	return S(slot)
}

// Release frees a slot whose records are zero again, also in attached arrays. It moves no other record.
func (r *Pool[S, T]) Release(i S) {
	index := uint32(i >> chunkBits)
	r.taken[index] &^= 1 << (i % chunkLen)
	if gone := r.places.free(index, chunkLen); gone {
		r.packChunk(index)
	}
}
