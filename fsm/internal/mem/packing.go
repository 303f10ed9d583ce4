package mem

// Packing moves the records of a chunk to memory of their exact size. Their slots stay the same, so it invalidates only
// pointers to records, and no index needs an update. It is safe during a snapshot, but that retains the old memory.

const (
	// A pool keeps memory for minSpareRecords plus this part of its records, so that ordinary churn packs nothing.
	sparePart       = 64
	minSpareRecords = 1024
	// maxSkippedChunks bounds the search of one PackNext.
	maxSkippedChunks = 64
)

func (r *Pool[S, T]) spareRecords() int { return r.allocated - r.places.total }

// SpareBytes returns the memory of free slots, including that in attached arrays.
func (r *Pool[S, T]) SpareBytes() int64 {
	slotBytes := r.recordBytes()
	for _, a := range r.attached {
		slotBytes += a.recordBytes()
	}
	return int64(r.spareRecords()) * slotBytes
}

// IsSparse reports whether the owner should call PackNext.
func (r *Pool[S, T]) IsSparse() bool {
	return r.spareRecords() > minSpareRecords+r.places.total/sparePart
}

// PackNext packs the next chunk that has spare memory, if a bounded search finds one.
func (r *Pool[S, T]) PackNext() {
	for range min(maxSkippedChunks, len(r.chunks)) {
		r.lastPacked = (r.lastPacked + 1) % uint32(len(r.chunks))
		if r.capacity(r.lastPacked) > r.taken[r.lastPacked].count() {
			r.packChunk(r.lastPacked)
			return
		}
	}
}

func (r *Pool[S, T]) packChunk(index uint32) {
	r.pack(index, r.taken[index])
	for _, a := range r.attached {
		a.pack(index, r.taken[index])
	}
}
