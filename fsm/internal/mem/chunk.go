package mem

import (
	"math/bits"
	"slices"
)

// slotMask has one bit for each slot of a chunk.
type slotMask uint16

const allSlots slotMask = 1<<chunkLen - 1

func (m slotMask) has(at uint32) bool { return m>>at&1 != 0 }

func (m slotMask) count() int { return bits.OnesCount16(uint16(m)) }

// directory locates the records of each chunk. A record is in the chunk's packed part if that has its slot, and
// otherwise in its full part. A chunk has both if a slot was allocated after packing, because that must move no record.
type directory[T any] struct {
	chunks []*[chunkLen]T      // the full parts; Array.none = no memory
	packed []*packedRecords[T] // nil = none; ends at the last chunk that was ever packed
}

// packedRecords holds the records of some slots of a chunk, in their order and without gaps.
type packedRecords[T any] struct {
	slots   slotMask
	records []T
}

// at calls no other method, so that the compiler inlines it.
func (d *directory[T]) at(index, at uint32) *T {
	if int(index) < len(d.packed) {
		if p := d.packed[index]; p != nil && p.slots>>at&1 != 0 {
			return &p.records[bits.OnesCount16(uint16(p.slots)<<(chunkLen-at))]
		}
	}
	return &d.chunks[index][at]
}

func (d *directory[T]) packedSlots(index uint32) slotMask {
	if int(index) >= len(d.packed) || d.packed[index] == nil {
		return 0
	}
	return d.packed[index].slots
}

func (d *directory[T]) setPacked(index uint32, slots slotMask, records []T) {
	if missing := int(index) + 1 - len(d.packed); missing > 0 {
		d.packed = append(d.packed, make([]*packedRecords[T], missing)...)
	}
	d.packed[index] = &packedRecords[T]{slots: slots, records: records}
}

func (d *directory[T]) clone() directory[T] {
	return directory[T]{chunks: slices.Clone(d.chunks), packed: slices.Clone(d.packed)}
}

// capacity returns for how many records a chunk has memory.
func (c *Array[S, T]) capacity(index uint32) int {
	records := c.packedSlots(index).count()
	if c.chunks[index] != c.none {
		records += chunkLen
	}
	return records
}

// unshare replaces the memory of a chunk with a copy, which no snapshot reads.
func (c *Array[S, T]) unshare(index uint32) {
	if c.chunks[index] != c.none {
		c.chunks[index] = new(*c.chunks[index])
	}
	if slots := c.packedSlots(index); slots != 0 {
		c.setPacked(index, slots, slices.Clone(c.packed[index].records))
	}
	c.CopiedBytes += int64(c.capacity(index)) * c.recordBytes()
}

// ensureAllocated gives a slot memory, unless it has some. It moves no record.
func (c *Array[S, T]) ensureAllocated(slot uint32) {
	if c.none == nil {
		c.none = new([chunkLen]T)
	}
	index := slot >> chunkBits
	if int(index) == len(c.chunks) {
		c.chunks = append(c.chunks, c.none)
	}
	if c.chunks[index] == c.none && !c.packedSlots(index).has(slot%chunkLen) {
		c.chunks[index] = new([chunkLen]T)
		c.allocated += chunkLen
	}
}

// pack copies the records of the given slots to new memory, and drops the other records of their chunk. It does not
// write to the old memory, which a snapshot may read.
func (c *Array[S, T]) pack(index uint32, slots slotMask) {
	records := make([]T, 0, slots.count())
	for at := range uint32(chunkLen) {
		if slots.has(at) {
			records = append(records, *c.at(index, at))
		}
	}
	c.allocated += len(records) - c.capacity(index)
	c.chunks[index] = c.none
	if c.packedSlots(index) != 0 {
		c.packed[index] = nil
	}
	if slots == allSlots {
		c.chunks[index] = (*[chunkLen]T)(records)
	} else if slots != 0 {
		c.setPacked(index, slots, records)
	}
}
