package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
)

// Quotas count live records, so the memory of removed ones must become available to other data. Each node packs its
// pools on its own schedule. Neither a slot nor the replicated state changes.

const (
	// An entry packs more than minPacksPerEntry chunks of a pool only to offset the memory that it has taken. A mass
	// expiry would otherwise copy a chunk for each session.
	minPacksPerEntry = 32
	maxPacksPerEntry = 4096
	packsPerLock     = 16
)

// recordPool is a mem.Pool of any type.
type recordPool interface {
	SpareBytes() int64
	IsSparse() bool
	PackNext()
	Relocation() mem.Relocation
}

// recordPools lists the pools of sessions and users. A pool that is missing is never packed.
func (s *state) recordPools() []recordPool {
	return []recordPool{&s.sessions.recs, &s.sessions.siblings, &s.users.recs}
}

func (s *state) hasSparsePool() bool {
	return slices.ContainsFunc(s.recordPools(), recordPool.IsSparse)
}

// spareRecordBytes returns the memory that packing could release.
func (s *state) spareRecordBytes() (bytes int64) {
	for _, pool := range s.recordPools() {
		bytes += pool.SpareBytes()
	}
	return bytes
}

// packRecords packs sparse pools fast enough that the sum of accounted and spare memory does not grow. It runs after an
// entry's commands, when no pointer to a record is in use. It pauses while a snapshot runs.
func (m *Machine) packRecords() {
	s := stateOf(m)
	if s.SnapshotGen != 0 || !s.hasSparsePool() {
		return
	}
	accounted := s.applications.MemoryBytes().Total
	for packs := 0; packs < maxPacksPerEntry && s.hasSparsePool(); packs += packsPerLock {
		keepsPace := packs >= minPacksPerEntry && accounted+s.spareRecordBytes() <= s.bytesAfterPacking
		if keepsPace && !m.IsDefragBehind() {
			break
		}
		m.applyLock.do(s.packSparsePools)
	}
	s.bytesAfterPacking = accounted + s.spareRecordBytes()
}

func (s *state) packSparsePools() {
	for _, pool := range s.recordPools() {
		for n := 0; n < packsPerLock && pool.IsSparse(); n++ {
			pool.PackNext()
		}
	}
}
