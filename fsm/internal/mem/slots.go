package mem

// slotAllocator allocates slots in blocks of equal length. The caller owns the blocks, and is told when to allocate or
// release one's memory. One empty block keeps its memory, so that repeatedly adding and removing a record does not
// allocate.
type slotAllocator struct {
	used     []uint16 // slots in use per block, or unbacked
	partial  []uint32 // candidate blocks for allocation; those that are full or have no memory are skipped
	unbacked []uint32
	empty    int // blocks with memory but no record
	total    int // slots in use

	evacuating []bool // per block, during a compaction: it is not in partial
}

// unbacked marks a block without memory. It exceeds every block length.
const unbacked = 1<<16 - 1

// alloc takes a slot and returns its block. If fresh is set, the caller must allocate the block's memory.
func (p *slotAllocator) alloc(length uint16) (block uint32, fresh bool) {
	for n := len(p.partial); n > 0; n-- {
		block = p.partial[n-1]
		if p.used[block] < length {
			break
		}
		p.partial = p.partial[:n-1]
	}
	switch {
	case len(p.partial) == 0:
		block, fresh = p.newBlock(), true
	case p.used[block] == 0:
		p.empty--
	}
	p.used[block]++
	p.total++
	if p.used[block] == length {
		p.partial = p.partial[:len(p.partial)-1]
	}
	return block, fresh
}

// newBlock reuses the index of a block whose memory was released, or adds a new block.
func (p *slotAllocator) newBlock() (block uint32) {
	if n := len(p.unbacked); n > 0 {
		block, p.unbacked = p.unbacked[n-1], p.unbacked[:n-1]
		p.used[block] = 0
	} else {
		block = uint32(len(p.used))
		p.used = append(p.used, 0)
	}
	p.partial = append(p.partial, block)
	return block
}

// free returns a slot, and reports whether the caller should release the block's memory.
func (p *slotAllocator) free(block uint32, length uint16) (gone bool) {
	if p.used[block] == length {
		p.partial = append(p.partial, block)
	}
	p.used[block]--
	p.total--
	switch {
	case p.used[block] > 0:
		return false
	case p.isEvacuating(block):
		p.evacuating[block] = false
	case p.empty == 0:
		p.empty++
		return false
	}
	p.used[block] = unbacked
	p.unbacked = append(p.unbacked, block)
	return true
}
