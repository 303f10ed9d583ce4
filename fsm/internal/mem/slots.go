package mem

// places deals out the places of blocks of equal length. Whoever uses it keeps the blocks, and is told when one needs
// memory and when it needs none any more. One empty block keeps its memory, so that a record that comes and goes costs
// no allocation each time.
type places struct {
	used  []uint16 // places in use, for each block; bare = it has no memory
	room  []uint32 // blocks with memory and a free place; bare and full ones among them are passed over
	bare  []uint32
	empty int // blocks with memory and without a record
}

// bare marks a block without memory. No block is as long.
const bare = 1<<16 - 1

// take returns a block with a free place, which is taken. A fresh block has no memory yet.
func (p *places) take(length uint16) (block uint32, fresh bool) {
	for n := len(p.room); n > 0; n-- {
		if block = p.room[n-1]; p.used[block] < length {
			break
		}
		p.room = p.room[:n-1]
	}
	switch {
	case len(p.room) == 0:
		block, fresh = p.awaken(), true
	case p.used[block] == 0:
		p.empty--
	}
	if p.used[block]++; p.used[block] == length {
		p.room = p.room[:len(p.room)-1]
	}
	return block, fresh
}

// awaken returns a block without memory, a new one if there is none.
func (p *places) awaken() (block uint32) {
	if n := len(p.bare); n > 0 {
		block, p.bare = p.bare[n-1], p.bare[:n-1]
		p.used[block] = 0
	} else {
		block = uint32(len(p.used))
		p.used = append(p.used, 0)
	}
	p.room = append(p.room, block)
	return block
}

// give takes a place back, and reports whether the block needs no memory any more.
func (p *places) give(block uint32, length uint16) (gone bool) {
	if p.used[block] == length {
		p.room = append(p.room, block)
	}
	if p.used[block]--; p.used[block] > 0 {
		return false
	}
	if p.empty == 0 {
		p.empty++
		return false
	}
	p.used[block] = bare
	p.bare = append(p.bare, block)
	return true
}
