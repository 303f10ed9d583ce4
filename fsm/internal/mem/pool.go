package mem

import "math/bits"

// Pool is a chunked array whose slots are reused. It frees the memory of empty chunks.
type Pool[T any] struct {
	Array[T]
	places slotAllocator
	taken  []uint16     // bitmap of used slots per chunk
	none   *[chunkLen]T // shared by all released chunks, so free slots read as zero, also in snapshots
}

// Alloc allocates a slot, whose record is zero.
func (r *Pool[T]) Alloc(snapshotGen uint64) uint32 {
	if len(r.chunks) == 0 {
		r.places.alloc(chunkLen) // reserve index 0
		r.none = new([chunkLen]T)
		r.chunks, r.gens, r.taken = append(r.chunks, new([chunkLen]T)), append(r.gens, snapshotGen), append(r.taken, 1)
	}
	chunk, fresh := r.places.alloc(chunkLen)
	switch {
	case int(chunk) == len(r.chunks):
		r.chunks, r.gens, r.taken = append(r.chunks, new([chunkLen]T)), append(r.gens, snapshotGen), append(r.taken, 0)
	case fresh:
		r.chunks[chunk], r.gens[chunk] = new([chunkLen]T), snapshotGen
	}
	at := uint32(bits.TrailingZeros16(^r.taken[chunk]))
	r.taken[chunk] |= 1 << at
	i := chunk<<chunkBits | at
	r.Len = max(r.Len, i+1)
	return i
}

// Release frees a slot whose record is zero again. It reports whether that freed the memory of its chunk.
func (r *Pool[T]) Release(i uint32) (gone bool) {
	chunk := i >> chunkBits
	r.taken[chunk] &^= 1 << (i % chunkLen)
	if gone = r.places.free(chunk, chunkLen); gone {
		r.chunks[chunk] = r.none
	}
	return gone
}

// EnsureAllocated allocates the memory for index i, in an array that is indexed by the slots of a Pool.
func (c *Array[T]) EnsureAllocated(i uint32) {
	chunk := int(i >> chunkBits)
	for len(c.chunks) <= chunk {
		c.chunks = append(c.chunks, nil)
	}
	if c.chunks[chunk] == nil {
		c.chunks[chunk] = new([chunkLen]T)
	}
}

// FreeChunkContaining frees the chunk that contains index i, in an array that is indexed by the slots of a Pool.
func (c *Array[T]) FreeChunkContaining(i uint32) { c.chunks[i>>chunkBits] = nil }
