package mem

import (
	"cmp"
	"iter"
	"reflect"
	"slices"
)

const (
	chunkBits = 4
	// chunkLen is a trade-off. A write to a chunk shared with a running snapshot copies the chunk, so long chunks stall
	// Apply (1,000 touches copy up to 1,000 session chunks of 2 KiB). Short chunks lengthen the directory that a snapshot
	// copies: 1 MB for a million sessions and their users.
	chunkLen = 1 << chunkBits
)

// Slot is the type of the indexes of one kind of record, so that those of different kinds cannot be confused.
type Slot interface{ ~uint32 }

// Array is a chunked array that grows without copying its records. Freeze copies only the list of chunk pointers. Index
// 0 is unused, so that 0 can mean "none".
//
// Arrays that a snapshot reads must be written through Mutable. Others may be written through At.
type Array[S Slot, T any] struct {
	directory[T]
	gens []uint64 // per chunk: the newest snapshot generation for which it has already been copied or newly allocated
	Len  S        // indexes allocated, including index 0
	// CopiedBytes is the size of all chunks that were ever copied for a snapshot.
	CopiedBytes int64

	none      *[chunkLen]T // stands in for released memory, so that free slots read as zero, also in snapshots
	allocated int          // records that have memory
}

// At returns a record for reading. The pointer is valid until the next call of Mutable, or until it is packed.
func (c *Array[S, T]) At(i S) *T { return c.at(uint32(i>>chunkBits), uint32(i%chunkLen)) }

// Mutable returns a record for writing. snapshotGen is the generation of the newest running snapshot; 0 = none.
func (c *Array[S, T]) Mutable(i S, snapshotGen uint64) *T {
	if index := uint32(i >> chunkBits); c.gens[index] < snapshotGen {
		c.unshare(index)
		c.gens[index] = snapshotGen
	}
	return c.At(i)
}

func (c *Array[S, T]) recordBytes() int64 { return int64(reflect.TypeFor[T]().Size()) }

// Grow allocates the next index.
func (c *Array[S, T]) Grow(snapshotGen uint64) S {
	if c.Len == 0 {
		c.Len = 1
	}
	i := c.Len
	if int(i>>chunkBits) == len(c.chunks) {
		c.gens = append(c.gens, snapshotGen)
	}
	c.ensureAllocated(uint32(i))
	c.Len++
	return i
}

// Freeze returns an immutable view of the array. Every later write must pass a newer snapshot generation, so that it
// copies the chunks shared with the view.
func (c *Array[S, T]) Freeze() FrozenArray[S, T] {
	return FrozenArray[S, T]{directory: c.clone(), Len: c.Len}
}

// FrozenArray is an immutable chunked array.
type FrozenArray[S Slot, T any] struct {
	directory[T]
	Len S
}

// At returns a record for reading; i must be below Len.
func (f FrozenArray[S, T]) At(i S) *T { return f.at(uint32(i>>chunkBits), uint32(i%chunkLen)) }

// CountChunksCopiedSince counts the chunks that were allocated or copied while snapshotGen was the generation of the
// newest running snapshot.
func (c *Array[S, T]) CountChunksCopiedSince(snapshotGen uint64) (chunks int) {
	for _, generation := range c.gens {
		if generation == snapshotGen {
			chunks++
		}
	}
	return chunks
}

// Sorted iterates in ascending order over the records whose rank is not 0. It needs 16 bytes of memory per slot.
func (f FrozenArray[S, T]) Sorted(rank func(*T) uint64) iter.Seq[*T] {
	type ranked struct {
		rank uint64
		slot S
	}
	return func(yield func(*T) bool) {
		// allocate the full capacity: growing the slice would slow concurrent Apply calls more than unused capacity does
		all := make([]ranked, 0, f.Len)
		for i := S(1); i < f.Len; i++ {
			if r := rank(f.At(i)); r != 0 {
				all = append(all, ranked{r, i})
			}
		}
		slices.SortFunc(all, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
		for _, r := range all {
			if !yield(f.At(r.slot)) {
				return
			}
		}
	}
}
