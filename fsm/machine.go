package fsm

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Options configure a Machine.
type Options struct {
	// HashSeed seeds the in-memory hash tables against crafted names and addresses. It may differ between nodes and runs:
	// nothing that is replicated or written depends on it.
	HashSeed uint64
	// RemovalsPerEntry is the budget for removals before an entry's commands, unless the entry sets its own;
	// 0 = DefaultRemovalsPerEntry. It is part of the replicated rules: all nodes of a cluster must use the same value.
	RemovalsPerEntry int
	// Awaited reports whether a caller on this node waits for a batch's results. Other batches get no session payloads,
	// which saves much work on two of three nodes. It runs on the applying goroutine, possibly with the state locked.
	// The state does not depend on it, so it may differ between nodes and runs. nil = all batches are awaited.
	Awaited func(term uint64, origin string, incarnation uint64) bool
	// Removed, if not nil, is called with the id and cause of every removed session. It runs on the applying goroutine
	// with the state locked, so it must not call the Machine. It is not called for sessions discarded by Restore or by the
	// start of an import (ApplyResult.Emptied).
	Removed func(session.ID, SessionEndCause)
	// Self returns this node's id. Reads hide the node-local sessions of other nodes. Readers call it with the state
	// locked. nil = the Machine is not part of a node.
	Self func() string
	// Events makes Apply return events. The state does not depend on it, so it may differ between nodes and runs.
	Events bool
	// HeapGapBytes returns the free memory between the objects of Go's heap. If there is much, Apply moves the plain keys.
	// The state does not depend on it. It must be safe for concurrent use. nil = keys are never moved.
	HeapGapBytes func() int64
	// GCCycles returns the number of completed garbage collections. It is called with HeapGapBytes, and tells for how
	// long freed memory can still turn into gaps. nil = always 0.
	GCCycles func() uint64
	// HeapBytes returns the size of all objects in Go's heap. It corrects the estimate of what a snapshot retains, which
	// is too high for values that COPY has shared. The state does not depend on it. nil = the estimate counts.
	HeapBytes func() int64
	// IsMemoryShort reports whether the live objects leave little of the process's memory limit. Apply then interrupts
	// the reads of large collections that it has edited often. The state does not depend on it. nil = never.
	IsMemoryShort func() bool
	// Now measures how long Apply waits for readers, so that it can keep the state's lock equally long. It also measures
	// the waits for a snapshot, and pauses. The state does not depend on it. It must be safe for concurrent use. nil =
	// time stands still, and Apply releases the lock after each slice.
	Now func() time.Time
	// After is time.After by the clock of Now. It ends a long wait for a PacedSnapshot. nil = there are no overruns.
	After func(time.Duration) <-chan time.Time
}

const (
	// DefaultRemovalsPerEntry keeps the removal of a backlog to about a millisecond per entry.
	DefaultRemovalsPerEntry = 128
)

// Machine is the replicated state machine. Apply, Snapshot and Restore must be called from one goroutine, in log order.
// All other methods are safe for concurrent use and see each command or Redis transaction atomically.
type Machine struct {
	// mu guards the state. Apply write-locks it for a few commands at a time, and reads read-lock it. The applying
	// goroutine reads without it.
	mu               sync.RWMutex
	applyLock        applyLock
	current          any // the *state; see stateOf
	seed             uint64
	restores         uint64 // how often the state was replaced
	removalsPerEntry int
	awaited          func(term uint64, origin string, incarnation uint64) bool
	self             func() string
	heapGapBytes     func() int64 // may be nil
	heapBytes        func() int64 // may be nil
	isMemoryShort    func() bool
	gcCycles         func() uint64
	heapGaps         heapGaps
	compactionLimit  keyspace.Work                   // for the growth in the previous entry
	defragBacklog    atomic.Pointer[defragBacklog]   // nil = none
	overrun          atomic.Pointer[snapshotOverrun] // nil = none
	pauses           pauses
	now              func() time.Time
	after            func(time.Duration) <-chan time.Time
	observers        observers
	appKeys          appKeyCache
	summary          atomic.Pointer[Summary]
	clockMS          atomic.Int64 // a copy of the state's, stored under the write lock
}

// stateOf returns the state of m. No field or method of Machine names that type, because the compiler instantiates
// every generic container that an importer can reach, in each importer. With Go 1.26, that took 2 s of CPU each.
func stateOf(m *Machine) *state { return m.current.(*state) }

// New returns a machine in its initial state, which holds only the policy "default" from contract.DefaultPolicy.
func New(o Options) *Machine {
	m := &Machine{
		seed:             o.HashSeed,
		removalsPerEntry: cmp.Or(o.RemovalsPerEntry, DefaultRemovalsPerEntry),
		awaited:          o.Awaited,
		self:             o.Self,
		heapGapBytes:     o.HeapGapBytes,
		heapBytes:        o.HeapBytes,
		isMemoryShort:    o.IsMemoryShort,
		gcCycles:         o.GCCycles,
		now:              o.Now,
		after:            o.After,
		pauses:           pauses{until: map[string]time.Time{}},
		observers:        observers{removed: o.Removed, listeners: appdb.Listeners{}},
	}
	m.applyLock = applyLock{mu: &m.mu, now: o.Now}
	if m.awaited == nil {
		m.awaited = func(uint64, string, uint64) bool { return true }
	}
	if m.self == nil {
		m.self = func() string { return "" }
	}
	if m.gcCycles == nil {
		m.gcCycles = func() uint64 { return 0 }
	}
	if m.isMemoryShort == nil {
		m.isMemoryShort = func() bool { return false }
	}
	if m.now == nil {
		m.now = func() time.Time { return time.Time{} }
	}
	if m.after == nil {
		m.after = func(time.Duration) <-chan time.Time { return nil }
	}
	if o.Events {
		m.observers.events = &eventRecorder{}
	}
	m.current = newState(m.seed, m.observers)
	m.publishSummary()
	return m
}

func (m *Machine) withWriteLock(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// withReadLock runs f with the state read-locked. f must be short, because it blocks Apply.
func withReadLock[T any](m *Machine, f func(s *state) T) T {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return f(stateOf(m))
}

// ClockMS is the replicated clock. It takes no lock, so that requests do not gather at it before they have a slot.
func (m *Machine) ClockMS() int64 { return m.clockMS.Load() }

// Index returns the log index of the last applied entry. It advances when Apply starts, so callers that wait for an
// entry must wait for Apply to return.
func (m *Machine) Index() uint64 { return withReadLock(m, func(s *state) uint64 { return s.index }) }

// FormatLevel is the replicated format level: entries are proposed at most at this level.
func (m *Machine) FormatLevel() uint32 {
	return withReadLock(m, func(s *state) uint32 { return s.level })
}

// RestoreGeneration returns the history number, which starts at 1 and increases with each restore. It takes no
// lock.
func (m *Machine) RestoreGeneration() uint64 { return m.summary.Load().RestoreGeneration }

// LastSessionSeq returns the sequence number of the newest session. Passing it to ListSessions as maxSeq limits a paged
// listing to the sessions that existed when it began.
func (m *Machine) LastSessionSeq() uint64 {
	return withReadLock(m, func(s *state) uint64 { return s.sessions.lastSeq })
}
