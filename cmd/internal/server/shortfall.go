package server

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/memstats"
)

// staleShortfallAge is the time without a garbage collection after which a shortfall is measured again. Go itself would
// wait for two minutes.
const staleShortfallAge = 2 * time.Second

// memoryShortfall is the amount by which the rest of the process exceeds its reserve, which does not cover all buffers
// at once. It is not safe for concurrent use.
//
// Only a garbage collection measures the live heap, and counts all that was allocated while it ran. The last one of a
// restart or a burst thus reports a shortfall that a quiet node no longer has.
type memoryShortfall struct {
	collect func() // starts a garbage collection, and does not block

	bytes      int64
	cycles     uint64 // memstats.Stats.GCCycles of bytes
	measuredAt time.Time
	// requestedCycles is memstats.Stats.GCCycles after the last collection from collect. Its result needs no repetition.
	requestedCycles uint64
}

// update returns the part of neededBytes that was not spare at the last collection.
func (s *memoryShortfall) update(process memstats.Stats, neededBytes int64) int64 {
	if process.GCCycles != s.cycles { // until then, the live heap includes the connections that were evicted
		spareBytes := min(process.SpareBytes(), neededBytes)
		s.bytes = neededBytes - spareBytes
		s.cycles = process.GCCycles
		s.measuredAt = time.Now()
	}
	isStale := time.Since(s.measuredAt) >= staleShortfallAge && s.requestedCycles < s.cycles
	if s.bytes > 0 && isStale {
		s.requestedCycles = s.cycles + 1
		s.collect()
	}
	return s.bytes
}
