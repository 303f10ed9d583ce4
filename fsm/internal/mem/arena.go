package mem

import (
	"encoding/binary"
	"slices"
)

// Ref identifies a blob in an arena: the size class in the upper 6 bits, the index in the lower 26. 0 = no blob, or an
// empty one.
type Ref uint32

const (
	blobIndexBits = 26
	// stores the number of unused bytes in the blob's cell, because the blob's length would not fit in two bytes
	blobHeader     = 2
	deferredPage   = 1000
	deferredEffort = 4096 // maximum number of freed blobs recycled per log entry; bounds the work after a snapshot ends
)

// blobSizes are the sizes of a blob with its header. From 256 bytes on, a blob wastes at most an eighth of its size.
// Larger blobs have largeClass.
var blobSizes = [...]int{
	16, 24, 32, 48, 64, 80, 96, 112, 128, 160, 192, 224, 256,
	288, 320, 352, 384, 416, 448, 480, 512,
	576, 640, 704, 768, 832, 896, 960, 1024,
	1152, 1280, 1408, 1536, 1664, 1792, 1920, 2048,
	2304, 2560, 2816, 3072, 3328, 3584, 3840, 4096,
	4608, 5120, 5632, 6144, 6656, 7168, 7680, 8192,
	9216, 10240, 11264, 12288, 13312, 14336, 15360, 16384, 17408,
}

// largeClass is the size class of blobs that are allocated individually instead of in slabs. Each takes whole pages of
// Go's allocator, so that it has a span of its own. Up to 32 KiB, other sizes would share spans, and keep those of
// freed blobs in use.
const largeClass = len(blobSizes)

// BlobSize returns an upper bound on the bytes that a blob of the given length occupies.
func BlobSize(length int) int64 {
	const page = 8 << 10 // of Go's allocator
	if class := sizeClassOf(length); class != largeClass {
		return int64(blobSizes[class])
	}
	return int64((length + page - 1) / page * page)
}

func sizeClassOf(length int) int {
	class, _ := slices.BinarySearch(blobSizes[:], length+blobHeader)
	return class
}

// Arena stores variable-length byte strings: names, password hashes, user agents, attributes. Blobs are immutable, so a
// snapshot copies only the slab directories. A blob that is freed while a snapshot may read it is reused only after
// that snapshot ends, as is the memory of an empty slab.
type Arena struct {
	classes   [len(blobSizes)]sizeClass
	large     [][]byte
	freeLarge []uint32         // indexes of large
	Bytes     int64            // of the live blobs, headers and slack included
	deferred  []*deferredFrees // freed while a snapshot ran, oldest first

	allocatedBytes int64 // of slabs and large blobs; see UnusedBytes
	relocatedBytes int64 // see RelocatedBytes

	// A running snapshot must not delay the reuse of blobs created after it started. Otherwise a slow backup would retain
	// everything that clients write meanwhile.
	oldest, newest uint64 // running snapshots; 0 = none
	// per blob: the generation of the newest snapshot that was running when it was stored, if any
	born  map[Ref]uint64
	young []snapshotPinnedBlob
}

// snapshotPinnedBlob is a freed blob that cannot be reused yet, because snapshots with a generation in (born, freed]
// may still read it.
type snapshotPinnedBlob struct {
	ref         Ref
	born, freed uint64
}

type sizeClass struct {
	slabs [][]byte // nil = released
	cells []slabFreeList
	slots slotAllocator
}

// slabFreeList tracks a slab's free cells: a list of freed ones, then the never-used tail.
type slabFreeList struct {
	first uint16 // first freed cell + 1; each freed cell links to the next
	next  uint16 // first never-used cell
}

type deferredFrees struct {
	newest uint64 // the newest snapshot that may read them
	n      int
	refs   [deferredPage]Ref
}

// cellsPerSlab is the number of blobs in a slab, a power of two. Slabs have 16 to 272 KiB, and fill whole pages of Go's
// allocator.
func cellsPerSlab(class int) uint32 {
	switch size := blobSizes[class]; {
	case size <= 64:
		return 1024
	case size <= 128:
		return 512
	case size <= 512:
		return 256
	case size <= 1024:
		return 128
	case size <= 2048:
		return 64
	case size <= 4096:
		return 32
	}
	return 16
}

func (a *Arena) cell(class int, index uint32) []byte {
	return slabCell(a.classes[class].slabs, class, index)
}

func slabCell(slabs [][]byte, class int, index uint32) []byte {
	n, size := cellsPerSlab(class), blobSizes[class]
	at := int(index%n) * size
	return slabs[index/n][at : at+size : at+size]
}

// Put stores a copy of b.
func (a *Arena) Put(b []byte) Ref {
	if len(b) == 0 {
		return 0
	}
	a.Bytes += BlobSize(len(b))
	var ref Ref
	if class := sizeClassOf(len(b)); class == largeClass {
		ref = a.putLarge(b)
	} else {
		ref = a.putInSlab(class, b)
	}
	if a.newest != 0 {
		a.born[ref] = a.newest
	}
	return ref
}

func (a *Arena) putInSlab(class int, b []byte) Ref {
	index := a.allocCell(class)
	cell := a.cell(class, index)
	binary.LittleEndian.PutUint16(cell, uint16(len(cell)-blobHeader-len(b)))
	copy(cell[blobHeader:], b)
	return Ref(uint32(class)<<blobIndexBits | index)
}

func (a *Arena) putLarge(b []byte) Ref {
	size := BlobSize(len(b))
	a.allocatedBytes += size
	blob := append(make([]byte, 0, size), b...)
	index := uint32(len(a.large))
	if last := len(a.freeLarge) - 1; last >= 0 {
		index, a.freeLarge = a.freeLarge[last], a.freeLarge[:last]
		a.large[index] = blob
	} else {
		a.large = append(a.large, blob)
	}
	return Ref(uint32(largeClass)<<blobIndexBits | index)
}

func (a *Arena) allocCell(class int) uint32 {
	c, n := &a.classes[class], cellsPerSlab(class)
	slab, fresh := c.slots.alloc(uint16(n))
	if int(slab) == len(c.slabs) {
		c.slabs, c.cells = append(c.slabs, nil), append(c.cells, slabFreeList{})
	}
	free := &c.cells[slab]
	if fresh {
		c.slabs[slab], *free = make([]byte, int(n)*blobSizes[class]), slabFreeList{}
		a.allocatedBytes += int64(len(c.slabs[slab]))
	}
	if free.first != 0 {
		index := slab*n + uint32(free.first) - 1
		free.first = binary.LittleEndian.Uint16(a.cell(class, index))
		return index
	}
	free.next++
	if index := slab*n + uint32(free.next) - 1; index != 0 {
		return index
	}
	return a.allocCell(class) // index 0 of class 0 would be ref 0, so every class reserves it
}

// Get returns a blob's bytes. They are read-only, and valid until the blob is freed.
func (a *Arena) Get(ref Ref) []byte {
	if ref == 0 {
		return nil
	}
	if ref.class() == largeClass {
		return slices.Clip(a.large[ref.index()])
	}
	return blobBytes(a.cell(ref.class(), ref.index()))
}

// Retain is Get for bytes that must stay valid after the blob is freed. It copies only a blob in a slab, so any number
// of readers share a large one.
func (a *Arena) Retain(ref Ref) []byte {
	if ref.class() == largeClass {
		return a.Get(ref)
	}
	return slices.Clone(a.Get(ref))
}

func blobBytes(cell []byte) []byte {
	n := len(cell) - blobHeader - int(binary.LittleEndian.Uint16(cell))
	return cell[blobHeader : blobHeader+n : blobHeader+n]
}

func (r Ref) class() int    { return int(r >> blobIndexBits) }
func (r Ref) index() uint32 { return uint32(r) & (1<<blobIndexBits - 1) }

// Replace frees the blob at *ref and stores a copy of b in its place. b must not alias the old blob.
func (a *Arena) Replace(ref *Ref, b []byte) {
	a.Free(*ref)
	*ref = a.Put(b)
}

// Free frees a blob. Its memory is reused once no snapshot of SetActiveSnapshotRange can read it.
func (a *Arena) Free(ref Ref) {
	if ref == 0 {
		return
	}
	born := a.born[ref]
	delete(a.born, ref)
	if ref.class() == largeClass {
		a.freeLargeBlob(ref, born)
		return
	}
	a.Bytes -= int64(blobSizes[ref.class()])
	if born >= a.newest {
		a.recycle(ref)
		return
	}
	if born != 0 {
		a.young = append(a.young, snapshotPinnedBlob{ref, born, a.newest})
		return
	}
	last := len(a.deferred) - 1
	if last < 0 || a.deferred[last].n == deferredPage {
		a.deferred = append(a.deferred, &deferredFrees{})
		last++
	}
	page := a.deferred[last]
	page.newest = a.newest
	page.refs[page.n] = ref
	page.n++
}

// freeLargeBlob reuses the index at once, because snapshots have their own copy of the directory.
func (a *Arena) freeLargeBlob(ref Ref, born uint64) {
	size := BlobSize(len(a.large[ref.index()]))
	a.Bytes -= size
	if born >= a.newest {
		a.allocatedBytes -= size
	}
	a.large[ref.index()] = nil
	a.freeLarge = append(a.freeLarge, ref.index())
}

func (a *Arena) recycle(ref Ref) {
	c, n := &a.classes[ref.class()], cellsPerSlab(ref.class())
	slab, cell := ref.index()/n, ref.index()%n
	binary.LittleEndian.PutUint16(a.cell(ref.class(), ref.index()), c.cells[slab].first)
	c.cells[slab].first = uint16(cell) + 1
	if c.slots.free(slab, uint16(n)) {
		a.allocatedBytes -= int64(len(c.slabs[slab]))
		c.slabs[slab] = nil
	}
}

// SetActiveSnapshotRange records the generations of the oldest and newest running snapshots. It recycles the blobs that
// were created and freed during snapshots, once no running snapshot can read them.
func (a *Arena) SetActiveSnapshotRange(oldest, newest uint64) {
	if oldest == a.oldest && newest == a.newest {
		return
	}
	if a.newest == 0 || newest == 0 {
		a.born = map[Ref]uint64{}
	}
	a.oldest, a.newest = oldest, newest
	pinned := a.young
	a.young = nil
	for _, b := range pinned {
		if b.born >= newest || b.freed < oldest {
			a.recycle(b.ref)
		} else {
			a.young = append(a.young, b)
		}
	}
}

// Reclaim recycles some of the blobs that no snapshot reads any more. oldest is the oldest running snapshot; 0 = none.
func (a *Arena) Reclaim(oldest uint64) {
	for effort := deferredEffort; effort > 0 && len(a.deferred) > 0; {
		page := a.deferred[0]
		if oldest != 0 && page.newest >= oldest {
			return
		}
		for ; page.n > 0 && effort > 0; effort-- {
			page.n--
			a.recycle(page.refs[page.n])
		}
		if page.n == 0 {
			a.deferred = slices.Delete(a.deferred, 0, 1)
		}
	}
}

// HasDeferredBlobs reports whether freed blobs await Reclaim.
func (a *Arena) HasDeferredBlobs() bool { return len(a.deferred) > 0 }

// Freeze returns an immutable view of the current blobs.
func (a *Arena) Freeze() FrozenArena {
	f := FrozenArena{large: slices.Clone(a.large)}
	for i := range a.classes {
		f.slabs[i] = a.classes[i].slabs
	}
	return f
}

// FrozenArena reads the blobs that existed when Freeze was called.
type FrozenArena struct {
	slabs [len(blobSizes)][][]byte
	large [][]byte
}

// Get is Arena.Get at the time of the freeze.
func (f *FrozenArena) Get(ref Ref) []byte {
	if ref == 0 {
		return nil
	}
	if ref.class() == largeClass {
		return slices.Clip(f.large[ref.index()])
	}
	return blobBytes(slabCell(f.slabs[ref.class()], ref.class(), ref.index()))
}
