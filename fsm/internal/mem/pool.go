package mem

import "math/bits"

// Pool is a chunked array whose slots are reused. It frees the memory of empty chunks.
type Pool[S Slot, T any] struct {
	Array[S, T]
	places slotAllocator
	taken  []uint16     // bitmap of used slots per chunk
	none   *[chunkLen]T // shared by all released chunks, so free slots read as zero, also in snapshots
}

// Alloc allocates a slot, whose record is zero.
func (r *Pool[S, T]) Alloc(snapshotGen uint64) S {
	if len(r.chunks) == 0 {
		r.places.alloc(chunkLen) // reserve index 0
		r.none = new([chunkLen]T)
		r.appendChunk(snapshotGen)
		r.taken[0] = 1
	}
	chunk, fresh := r.places.alloc(chunkLen)
	switch {
	case int(chunk) == len(r.chunks):
		r.appendChunk(snapshotGen)
	case fresh:
		r.chunks[chunk], r.gens[chunk] = new([chunkLen]T), snapshotGen
	}
	at := uint32(bits.TrailingZeros16(^r.taken[chunk]))
	r.taken[chunk] |= 1 << at
	i := S(chunk<<chunkBits | at)
	r.Len = max(r.Len, i+1)
	return i
}

func (r *Pool[S, T]) appendChunk(snapshotGen uint64) {
	r.chunks = append(r.chunks, new([chunkLen]T))
	r.gens = append(r.gens, snapshotGen)
	r.taken = append(r.taken, 0)
}

// Release frees a slot whose record is zero again. It reports whether that freed the memory of its chunk.
func (r *Pool[S, T]) Release(i S) (gone bool) {
	chunk := uint32(i >> chunkBits)
	r.taken[chunk] &^= 1 << (i % chunkLen)
	gone = r.places.free(chunk, chunkLen)
	if gone {
		r.chunks[chunk] = r.none
	}
	return gone
}

// EnsureAllocated allocates the memory for index i, in an array that is indexed by the slots of a Pool.
func (c *Array[S, T]) EnsureAllocated(i S) {
	chunk := int(i >> chunkBits)
	for len(c.chunks) <= chunk {
		c.chunks = append(c.chunks, nil)
	}
	if c.chunks[chunk] == nil {
		c.chunks[chunk] = new([chunkLen]T)
	}
}

// FreeChunkContaining frees the chunk that contains index i, in an array that is indexed by the slots of a Pool.
func (c *Array[S, T]) FreeChunkContaining(i S) { c.chunks[i>>chunkBits] = nil }
