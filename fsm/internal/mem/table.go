package mem

const (
	tableShards   = 256
	tableMinSize  = 8
	tableLoadNum  = 4 // a shard grows beyond 4/5 full,
	tableLoadDen  = 5
	tableGrowthBy = 4 // by a quarter
	tableSparse   = 2 // a shard shrinks below half full,
	tableSpareBy  = 2 // to its entries plus a half
)

// Table maps hashes to slots by open addressing with linear probing. It has 256 shards, so growth rehashes only a small
// part and causes no long pause. An entry stores 32 bits of its hash, so probing and growing read no record.
type Table[S Slot] struct {
	shards [tableShards]tableShard
	Len    int
}

type tableShard struct {
	entries []uint64 // hash's low half << 32 | slot; 0 = empty
	n       int
}

func (t *Table[S]) shard(hash uint64) *tableShard { return &t.shards[hash>>56] }

// probeStartIndex maps the low half of the hash to the start of its probe sequence. The size need not be a power of
// two.
func (s *tableShard) probeStartIndex(tag uint32) int {
	return int(uint64(tag) * uint64(len(s.entries)) >> 32)
}

// next returns the index that follows i in a probe sequence.
func (s *tableShard) next(i int) int {
	if i+1 == len(s.entries) {
		return 0
	}
	return i + 1
}

// Find returns the first slot under hash that match accepts, or 0.
func (t *Table[S]) Find(hash uint64, match func(slot S) bool) S {
	s := t.shard(hash)
	if len(s.entries) == 0 {
		return 0
	}
	tag := uint32(hash)
	for i := s.probeStartIndex(tag); ; {
		e := s.entries[i]
		if e == 0 {
			return 0
		}
		if uint32(e>>32) == tag && match(S(e)) {
			return S(e)
		}
		i = s.next(i)
	}
}

// Insert adds a slot, which must not be present.
func (t *Table[S]) Insert(hash uint64, slot S) {
	s := t.shard(hash)
	if (s.n+1)*tableLoadDen > len(s.entries)*tableLoadNum {
		s.grow()
	}
	s.insert(uint64(uint32(hash))<<32 | uint64(slot))
	s.n++
	t.Len++
}

func (s *tableShard) insert(entry uint64) {
	i := s.probeStartIndex(uint32(entry >> 32))
	for s.entries[i] != 0 {
		i = s.next(i)
	}
	s.entries[i] = entry
}

func (s *tableShard) grow() { s.resize(len(s.entries) + len(s.entries)/tableGrowthBy) }

func (s *tableShard) resize(size int) {
	old := s.entries
	s.entries = make([]uint64, max(tableMinSize, size))
	for _, e := range old {
		if e != 0 {
			s.insert(e)
		}
	}
}

// locate returns the position of a slot, which must be present.
func (s *tableShard) locate(hash uint64, slot uint32) int {
	entry := uint64(uint32(hash))<<32 | uint64(slot)
	i := s.probeStartIndex(uint32(hash))
	for s.entries[i] != entry {
		i = s.next(i)
	}
	return i
}

// Replace substitutes another slot with the same key for one that is present.
func (t *Table[S]) Replace(hash uint64, slot, replacement S) {
	s := t.shard(hash)
	s.entries[s.locate(hash, uint32(slot))] = uint64(uint32(hash))<<32 | uint64(replacement)
}

// Remove deletes a slot, which must be present. It shifts later entries back, so the table needs no tombstones.
func (t *Table[S]) Remove(hash uint64, slot S) {
	s := t.shard(hash)
	gap := s.locate(hash, uint32(slot))
	size := len(s.entries)
	for i := gap; ; {
		i = s.next(i)
		e := s.entries[i]
		if e == 0 {
			break
		}
		// e may fill the gap unless its ideal index lies between the gap and i.
		ideal := s.probeStartIndex(uint32(e >> 32))
		if (i-ideal+size)%size >= (i-gap+size)%size {
			s.entries[gap] = e
			gap = i
		}
	}
	s.entries[gap] = 0
	s.n--
	t.Len--
	if s.n*tableSparse < size && size > tableMinSize {
		s.resize(s.n + s.n/tableSpareBy)
	}
}
