package fsm

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Quotas count live blobs, but the arena's memory also includes the free cells between them. Without compaction, a
// deployment that changes the size of every session would nearly double it. References never leave the process, so each
// node compacts on its own schedule, and the replicated state does not change.

const (
	// A compaction starts when it would release minFragmentedBytes plus this part of the arena.
	fragmentedPart     = 64
	minFragmentedBytes = 4 << 20
	// minVisitsPerEntry completes a compaction even if little is written.
	minVisitsPerEntry = 1024
	visitsPerLock     = 64
	// bytesPerReclaim of new memory pay for one mem.Arena.Reclaim: a million blobs take 4 MiB.
	bytesPerReclaim = 16 << 10
)

// The work of a pass. The costs are estimates: a visit misses the cache once or twice, and a move is a copy.
const (
	visitWork keyspace.Work = 100 // for one record
	// movedBytesPerWork of a record's blobs take one more unit.
	movedBytesPerWork int64 = 4

	// See compactionLimit.
	compactionFactor  keyspace.Work = 16
	entryByteWork     keyspace.Work = 4
	maxCompactionWork keyspace.Work = 20_000_000
)

// compaction is the progress of a pass over all sessions and users.
type compaction struct {
	running     bool
	lastSession sessionSlot
	lastUser    userSlot
	// residueBytes is the slabs that the last pass has failed to release. They do not count towards the next one.
	residueBytes int64
	// footprintBytes is state.footprintBytes after the previous entry's part; 0 = that entry had nothing to do.
	footprintBytes int64
	// owedVisits is by how much the pass lags behind the growth of the memory.
	owedVisits int64
}

// compactionLimit returns the work that a pass may do after an entry with this work and size. A short command can make
// the state grow by megabytes, and a pass over millions of sessions takes most of a second.
func compactionLimit(entryWork keyspace.Work, entryBytes int) keyspace.Work {
	return min(compactionFactor*(entryWork+entryByteWork*keyspace.Work(entryBytes)), maxCompactionWork)
}

// compact does the part of a compaction that the previous entry has to pay for, and returns its work. A pass should end
// once the entries during it have taken as much new memory as starts the next. If compactionLimit prevents that, it
// catches up in a part of the elapsed time. It pauses while a snapshot runs, which would retain every moved blob.
func (m *Machine) compact(elapsed time.Duration) keyspace.Work {
	s := stateOf(m)
	c := &s.compaction
	if s.SnapshotGen != 0 {
		s.arena.EndCompaction()
		*c = compaction{residueBytes: c.residueBytes}
		return 0
	}
	var grownBytes int64
	if c.footprintBytes != 0 {
		grownBytes = max(0, s.footprintBytes()-c.footprintBytes)
	}
	m.reclaimBlobs(grownBytes)
	work := m.advanceCompaction(grownBytes, elapsed)
	c.footprintBytes = 0
	if c.running || s.arena.HasDeferredBlobs() {
		c.footprintBytes = s.footprintBytes()
	}
	return work
}

// footprintBytes returns a number that grows by the memory that the state takes. It differs between replicas.
func (s *state) footprintBytes() int64 {
	return s.applications.MemoryBytes().Total + s.arena.UnusedBytes()
}

// reclaimBlobs hastens the reuse of the blobs that were freed during a snapshot, because no pass can start before.
func (m *Machine) reclaimBlobs(grownBytes int64) {
	arena := &stateOf(m).arena
	for calls := grownBytes / bytesPerReclaim; calls > 0 && arena.HasDeferredBlobs(); calls-- {
		m.applyLock.do(func() { arena.Reclaim(0) })
	}
}

func (m *Machine) advanceCompaction(grownBytes int64, elapsed time.Duration) keyspace.Work {
	s := stateOf(m)
	c := &s.compaction
	thresholdBytes := minFragmentedBytes + s.arena.Bytes/fragmentedPart
	if !c.running && !s.beginCompaction(thresholdBytes) {
		return 0
	}
	slots := int64(s.sessions.recs.Len) + int64(s.users.recs.Len)
	_, minWork := m.visitRecords(minVisitsPerEntry, maxCompactionWork)
	unpaid, entryWork := m.visitRecords(slots*grownBytes/thresholdBytes, m.compactionLimit)
	owed, lagWork := m.visitRecords(c.owedVisits+unpaid, backlogWork(elapsed))
	c.owedVisits = owed
	work := minWork + entryWork + lagWork
	if m.IsDefragBehind() {
		_, backlog := m.visitRecords(slots, backlogWork(elapsed)-lagWork)
		work += backlog
	}
	return work
}

// visitRecords makes that many visits unless it reaches limit. It returns those that the pass still needs.
func (m *Machine) visitRecords(visits int64, limit keyspace.Work) (left int64, work keyspace.Work) {
	c := &stateOf(m).compaction
	for ; visits > 0 && c.running; visits -= visitsPerLock {
		if work >= limit {
			return visits, work
		}
		work += m.compactRecords()
	}
	return 0, work
}

// compactRecords visits the next visitsPerLock records.
func (m *Machine) compactRecords() keyspace.Work {
	s := stateOf(m)
	movedBefore := s.arena.RelocatedBytes()
	m.applyLock.do(func() {
		for range visitsPerLock {
			s.compactNextRecord()
		}
	})
	return visitsPerLock*visitWork + keyspace.Work((s.arena.RelocatedBytes()-movedBefore)/movedBytesPerWork)
}

// arenaGapBytes returns the memory that a compaction and the packing of records can release.
func (s *state) arenaGapBytes() int64 {
	return max(0, s.arena.FragmentedBytes()-s.compaction.residueBytes) + s.spareRecordBytes()
}

// findCompactionBacklog is findDefragBacklog for a pass that lags, or that snapshots have suspended. For the former,
// it names the application that has allocated most.
func (s *state) findCompactionBacklog(heapExcessBytes int64) *defragBacklog {
	gapBytes := s.arenaGapBytes()
	if gapBytes+heapExcessBytes <= s.maxExcessGapBytes() {
		return nil
	}
	if s.compaction.owedVisits == 0 {
		return &defragBacklog{}
	}
	application, allocatedBytes := s.applications.MostAllocatedBytes()
	if allocatedBytes < gapBytes/minFreedPart {
		return &defragBacklog{}
	}
	return &defragBacklog{application: application}
}

// beginCompaction starts a pass if that would release more than thresholdBytes, and reports whether it did.
func (s *state) beginCompaction(thresholdBytes int64) bool {
	fragmented := s.arena.FragmentedBytes()
	s.compaction.residueBytes = min(s.compaction.residueBytes, fragmented)
	if fragmented-s.compaction.residueBytes <= thresholdBytes || !s.arena.BeginCompaction() {
		return false
	}
	s.compaction = compaction{running: true}
	s.applications.ResetAllocatedBytes()
	return true
}

func (s *state) compactNextRecord() {
	switch c := &s.compaction; {
	case !c.running:
	case c.lastSession+1 < s.sessions.recs.Len:
		c.lastSession++
		if s.sessions.at(c.lastSession).seq != 0 {
			s.sessions.relocateBlobs(c.lastSession)
		}
	case c.lastUser+1 < s.users.recs.Len:
		c.lastUser++
		if s.users.at(c.lastUser).serial != 0 {
			relocateAll(&s.arena, s.users.mutable(c.lastUser).blobs()...)
		}
	default:
		*c = compaction{residueBytes: s.arena.EndCompaction()}
	}
}

// relocateBlobs moves the blobs of a session, innermost first.
func (ss *sessionTable) relocateBlobs(slot sessionSlot) {
	r := ss.mutable(slot)
	if r.flags&sessionHasRelations != 0 {
		if claims := ss.relationsOf(r).claims; ss.arena.Relocate(&claims.tokens) {
			ss.setClaims(slot, claims)
		}
	}
	if x := ss.optionalFieldsOf(r); relocateAll(ss.arena, x.blobs()...) {
		ss.setOptionalFields(r, x)
	}
	relocateAll(ss.arena, r.blobs()...)
}

// relocateAll reports whether any of the blobs has moved.
func relocateAll(a *mem.Arena, refs ...*mem.Ref) (moved bool) {
	for _, ref := range refs {
		moved = a.Relocate(ref) || moved
	}
	return moved
}

// The blobs methods list every mem.Ref of their types. A reference that is missing keeps its slab from being released.

func (r *sessionRec) blobs() []*mem.Ref {
	return []*mem.Ref{&r.attributes, &r.userAgent, &r.optional, &r.keyHistory}
}

func (x *optionalFields) blobs() []*mem.Ref {
	return []*mem.Ref{&x.value, &x.relations, &x.device.keys}
}

func (u *userRec) blobs() []*mem.Ref {
	return []*mem.Ref{
		&u.name, &u.password, &u.verifier, &u.policies, &u.sites, &u.preferences, &u.revocations, &u.secondFactors,
		&u.details,
	}
}
