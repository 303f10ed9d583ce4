package mem

import (
	"cmp"
	"slices"
)

// A slab keeps its memory until its last blob is freed, and its cells fit only one size. An arena does not know who
// refers to a blob, so its owner compacts it, as Redis' active defragmentation does:
//
//  1. BeginCompaction chooses the emptiest slabs of each size class. Put no longer uses them.
//  2. The owner passes each of its references to Relocate. A slab is released when its last blob has moved.
//  3. EndCompaction returns the slabs that still hold a blob to use.

// FragmentedBytes returns how much memory a compaction would release.
func (a *Arena) FragmentedBytes() (bytes int64) {
	for class := range a.classes {
		bytes += int64(a.classes[class].slots.surplusBlocks(uint16(cellsPerSlab(class)))) * slabBytes(class)
	}
	return bytes
}

// UnusedBytes returns the memory that holds no live blob: free cells, and freed blobs that a snapshot may still read.
// Large blobs that were freed during a snapshot stay in the count, so only differences are meaningful.
func (a *Arena) UnusedBytes() int64 { return a.allocatedBytes - a.Bytes }

// BeginCompaction starts a compaction. It returns false while a snapshot may read a blob or freed blobs await Reclaim.
// It sorts the slabs that have free cells, and changes nothing that Get reads.
func (a *Arena) BeginCompaction() bool {
	if a.newest != 0 || a.HasDeferredBlobs() {
		return false
	}
	for class := range a.classes {
		a.classes[class].slots.beginEvacuation(uint16(cellsPerSlab(class)))
	}
	return true
}

// Relocate moves a blob and updates *ref, if its slab is being evacuated. It reports whether it did. Earlier results of
// Get for that blob become invalid.
func (a *Arena) Relocate(ref *Ref) bool {
	old := *ref
	if old == 0 || old.class() == largeClass {
		return false
	}
	if slab := old.index() / cellsPerSlab(old.class()); !a.classes[old.class()].slots.isEvacuating(slab) {
		return false
	}
	blob := a.Get(old)
	*ref = a.Put(blob)
	a.relocatedBytes += int64(len(blob))
	a.Free(old)
	return true
}

// RelocatedBytes returns the total length of the blobs that Relocate has moved.
func (a *Arena) RelocatedBytes() int64 { return a.relocatedBytes }

// EndCompaction ends or abandons a compaction. It returns the size of the chosen slabs that still hold a blob.
func (a *Arena) EndCompaction() (keptBytes int64) {
	for class := range a.classes {
		keptBytes += int64(a.classes[class].slots.endEvacuation()) * slabBytes(class)
	}
	return keptBytes
}

func slabBytes(class int) int64 { return int64(cellsPerSlab(class)) * int64(blobSizes[class]) }

// surplusBlocks returns how many blocks could be emptied by moving their records into the free slots of others.
func (p *slotAllocator) surplusBlocks(length uint16) int {
	backed := len(p.used) - len(p.unbacked) - p.empty
	return backed - (p.total+int(length)-1)/int(length)
}

// beginEvacuation keeps alloc from using the emptiest surplusBlocks. Block 0 holds the reserved index 0, and stays.
func (p *slotAllocator) beginEvacuation(length uint16) {
	surplus := p.surplusBlocks(length)
	if surplus == 0 {
		return
	}
	p.partial = p.partial[:0]
	for block, used := range p.used {
		if used < length {
			p.partial = append(p.partial, uint32(block))
		}
	}
	slices.SortFunc(p.partial, func(a, b uint32) int { return cmp.Compare(p.used[a], p.used[b]) })
	p.evacuating = make([]bool, len(p.used))
	remaining := p.partial[:0]
	for _, block := range p.partial {
		if surplus > 0 && block != 0 && p.used[block] > 0 {
			p.evacuating[block] = true
			surplus--
		} else {
			remaining = append(remaining, block)
		}
	}
	p.partial = remaining
}

func (p *slotAllocator) isEvacuating(block uint32) bool {
	return int(block) < len(p.evacuating) && p.evacuating[block]
}

func (p *slotAllocator) endEvacuation() (keptBlocks int) {
	for block, evacuating := range p.evacuating {
		if evacuating {
			p.partial = append(p.partial, uint32(block))
			keptBlocks++
		}
	}
	p.evacuating = nil
	return keptBlocks
}
