package fsm

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// A snapshot shares its memory with the state, and retains the old version of whatever changes while it runs. Apply
// bounds that before each entry. See docs/adr/0100-memory-quotas-in-bytes.md.

const (
	// minRetentionBytes is what a snapshot may retain on any node; see snapshotHold.minLimitBytes.
	minRetentionBytes = 16 << 20
	// A paced snapshot may retain this part of its limit before it has written a record, because it sorts them first.
	headStartPart = 4
	// maxDefragSuspension is for how long an unpaced snapshot may keep a pass from closing gaps that take the free memory.
	// Meanwhile no other can start, and an application's writes may be rejected.
	maxDefragSuspension = 10 * time.Second
)

var (
	errSnapshotReleased = errors.New("the snapshot has been released")
	errSnapshotReplaced = session.Errorf(session.CodeUnavailable,
		"the snapshot was canceled, because this node loads a newer state; retry")
	errSnapshotDuringDefrag = &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second,
		Message: "the snapshot was canceled, because this node must defragment its memory; retry, or use another node",
	}
	errSnapshotTooSlow = session.Errorf(session.CodeOverloaded,
		"the snapshot was canceled, because the data that changed while it was read no longer fits into this node's "+
			"memory; read it faster, retry when there are fewer writes, or give the nodes more memory (limits.memory)")
)

// snapshotHold holds the memory of one snapshot until that is released or canceled, and no goroutine reads it.
type snapshotHold struct {
	ended  context.Context // its cause is the error of later reads
	cancel context.CancelCauseFunc
	free   func() // lets the state reuse the memory; idempotent

	stateBytes int64 // accounted when the snapshot began; immutable

	// Only the applying goroutine uses these.
	machine         *Machine
	paced           bool
	fragmentedBytes int64 // of the arena and the pools when the snapshot began
	retainedFrom    int64 // state.retainedBytes when the snapshot began
	overheadBytes   int64 // of the heap beyond stateBytes then
	pace            snapshotPace
	delay           time.Duration    // by which the waits for this snapshot have made the next entry late
	suspension      time.Duration    // for which it has run while IsDefragBehind
	takenBytes      map[string]int64 // by application; see state.occupiedBytes

	written  atomic.Int64  // an estimate of the part of stateBytes that is written
	progress chan struct{} // capacity 1: a block is written, or a reader has left

	mu      sync.Mutex
	content *snapshotContent // nil once it has ended
	readers int
}

// newHold registers a new snapshot with the state.
func newHold(m *Machine, content *snapshotContent) *snapshotHold {
	s := stateOf(m)
	generation := s.snapshots.Begin()
	tracker := s.snapshots
	h := &snapshotHold{
		machine:         m,
		free:            func() { tracker.End(generation) },
		fragmentedBytes: s.arena.FragmentedBytes() + s.spareRecordBytes(), retainedFrom: s.retainedBytes(),
		takenBytes: map[string]int64{}, progress: make(chan struct{}, 1), content: content,
	}
	h.stateBytes = s.applications.MemoryBytes().Total
	h.pace = newSnapshotPace(h.stateBytes)
	if m.heapBytes != nil {
		h.overheadBytes = max(0, m.heapBytes()-h.stateBytes)
	}
	h.ended, h.cancel = context.WithCancelCause(context.Background())
	s.holds = append(s.holds, h)
	return h
}

// read runs f on the content, unless the snapshot has ended.
func (h *snapshotHold) read(f func(*snapshotContent) error) error {
	h.mu.Lock()
	content := h.content
	h.readers++
	h.mu.Unlock()
	defer h.endRead()
	if content == nil {
		return context.Cause(h.ended)
	}
	return f(content)
}

func (h *snapshotHold) endRead() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.readers--
	h.wakeApply()
	h.freeIfUnread()
}

// end releases or cancels the snapshot. The first cause stays. It does not wait for readers.
func (h *snapshotHold) end(cause error) {
	h.cancel(cause)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.content = nil
	h.freeIfUnread()
}

func (h *snapshotHold) freeIfUnread() {
	if h.content == nil && h.readers == 0 {
		h.free()
	}
}

func (h *snapshotHold) hasEnded() bool { return h.ended.Err() != nil }

func (h *snapshotHold) isBeingRead() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.readers > 0
}

// reportProgress sets snapshotHold.written. It returns an error if the snapshot has ended.
func (h *snapshotHold) reportProgress(written int64) error {
	h.written.Store(written)
	h.wakeApply()
	return context.Cause(h.ended)
}

func (h *snapshotHold) wakeApply() {
	select {
	case h.progress <- struct{}{}:
	default:
	}
}

func (h *snapshotHold) mustWait(use retentionUse) bool {
	return h.paced && h.isBeingRead() && h.pace.mustWait(use, h.written.Load())
}

// enforce keeps what the snapshot retains within its limit. It waits for a paced one, and cancels any other.
func (h *snapshotHold) enforce(use retentionUse) {
	h.pace.observe(use, h.written.Load())
	if h.mustWait(use) {
		h.awaitPace(use)
	}
	if use.leftBytes() < 0 {
		h.end(errSnapshotTooSlow)
	}
}

// awaitPace returns when a paced snapshot has caught up or ended. It may cancel it as an overrun.
func (h *snapshotHold) awaitPace(use retentionUse) {
	began := h.machine.now()
	nominalWait := nominalSnapshotTime(h.pace.awaitedBytes(use, h.written.Load()))
	overrun := h.overrunTimer(nominalWait)
	for !h.hasEnded() && h.mustWait(use) {
		select {
		case <-h.progress:
		case <-h.ended.Done():
		case <-overrun:
			h.cancelAsOverrun()
		}
	}
	h.delay += min(h.machine.now().Sub(began), nominalWait)
}

// boundRetention enforces the limit of each running snapshot: the memory that the budget has left, plus its headroom.
// Before a node has reported its memory, there is none. It precedes an entry that advances the replicated clock by
// elapsed.
func (m *Machine) boundRetention(elapsed time.Duration) {
	s := stateOf(m)
	s.holds = slices.DeleteFunc(s.holds, (*snapshotHold).hasEnded)
	if len(s.holds) == 0 || s.budget.Bytes() == 0 {
		return
	}
	accounted := s.applications.MemoryBytes().Total
	freeBytes := s.budget.Bytes() - accounted + s.budget.SnapshotBytes()
	for _, h := range s.holds {
		retained := s.retainedBytes() - h.retainedFrom
		limit := max(h.minLimitBytes(accounted), freeBytes-h.fragmentedBytes-m.heapGaps.excessBytes)
		if m.heapBytes != nil && retained > limit/headStartPart {
			retained = min(retained, max(0, m.heapBytes()-h.overheadBytes-accounted))
		}
		// The reader of an unpaced snapshot decides for how long defragmentation pauses. So the gaps count twice, which
		// leaves memory for the copies that a pass makes before it frees anything.
		if !h.paced {
			limit -= m.heapGaps.excessBytes
		}
		if !h.paced && m.IsDefragBehind() {
			h.countSuspension(elapsed)
		}
		h.delay = max(0, h.delay-elapsed)
		h.enforce(retentionUse{accountedBytes: accounted, retainedBytes: retained, limitBytes: limit})
	}
}

func (h *snapshotHold) countSuspension(elapsed time.Duration) {
	h.suspension += elapsed
	if h.suspension > maxDefragSuspension {
		h.end(errSnapshotDuringDefrag)
	}
}

// minLimitBytes returns the limit of a snapshot on a node without free memory. New data counts towards it, because the
// snapshot keeps fragmented memory from being released for that data. Deleted data raises that of a paced one: it takes
// no further memory, so no entry must wait for it.
func (h *snapshotHold) minLimitBytes(accountedBytes int64) int64 {
	grownBytes := accountedBytes - h.stateBytes
	if !h.paced {
		grownBytes = max(0, grownBytes)
	}
	return minRetentionBytes - grownBytes
}

// retainedBytes returns a number that grows by the memory that running snapshots retain. It differs between replicas.
func (s *state) retainedBytes() int64 {
	copied := s.sessions.recs.CopiedBytes + s.users.recs.CopiedBytes
	return s.arena.UnusedBytes() + s.spareRecordBytes() + copied + s.applications.RetainedBytes() + s.discardedBytes
}

// discardContent runs discard, which empties the state, and counts the old content as retained by running snapshots.
func (s *state) discardContent(discard func()) {
	accounted := s.applications.MemoryBytes().Total
	retained := s.retainedBytes() + accounted
	discard()
	s.discardedBytes += retained - s.retainedBytes()
	s.compaction = compaction{}
	s.relocations = nil
}

// cancelSnapshots cancels all running snapshots of a state that is being replaced.
func (s *state) cancelSnapshots() {
	for _, h := range s.holds {
		h.end(errSnapshotReplaced)
	}
}
