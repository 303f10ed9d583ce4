package fsm

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Options configure a Machine.
type Options struct {
	// HashSeed seeds the in-memory hash tables against crafted names and addresses. It may differ between nodes and
	// runs: nothing that is replicated or written depends on it.
	HashSeed uint64
	// EndsPerEntry bounds how many expired or revoked sessions an entry removes, unless the entry sets its own bound; 0 =
	// DefaultEndsPerEntry. It is part of the replicated rules: all nodes of a cluster must use the same value.
	EndsPerEntry int
	// Awaited reports whether a caller on this node waits for a batch's results. Other batches get no session payloads,
	// which saves much work on two of three nodes. It is called on the applying goroutine. The state does not depend on
	// it, so it may differ between nodes and runs. nil = all batches are awaited.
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
}

const (
	// DefaultEndsPerEntry keeps the removal of a backlog to about a millisecond per entry.
	DefaultEndsPerEntry = 128
)

// Machine is the replicated state machine. Apply, Snapshot and Restore must be called from one goroutine, in log order.
// All other methods are safe for concurrent use and see each command atomically.
type Machine struct {
	// mu guards the state. Apply write-locks it for a few commands at a time, and reads read-lock it. The applying
	// goroutine reads without it.
	mu               sync.RWMutex
	state            *state
	seed             uint64
	restores         uint64 // how often the state was replaced
	removalsPerEntry int
	awaited          func(term uint64, origin string, incarnation uint64) bool
	self             func() string
	observers        observers
	phase            atomic.Uint32 // copy of state.migration.phase for lock-free reads
}

// New returns a machine in its initial state, which holds only the policy "default" from contract.DefaultPolicy.
func New(o Options) *Machine {
	m := &Machine{
		seed:             o.HashSeed,
		removalsPerEntry: cmp.Or(o.EndsPerEntry, DefaultEndsPerEntry),
		awaited:          o.Awaited,
		self:             o.Self,
		observers:        observers{removed: o.Removed, listeners: appdb.Listeners{}},
	}
	if m.awaited == nil {
		m.awaited = func(uint64, string, uint64) bool { return true }
	}
	if m.self == nil {
		m.self = func() string { return "" }
	}
	if o.Events {
		m.observers.events = &eventRecorder{}
	}
	m.state = newState(m.seed, m.observers)
	return m
}

// state is the result of applying the log. Apply modifies it, and Restore replaces it as a whole.
type state struct {
	table.Env
	index   uint64 // of the last applied entry
	level   uint32 // the format level
	history uint64
	version uint64 // the highest version assigned to a user or policy

	sessions  sessionTable
	users     userTable
	policies  policyTable
	timers    sessionTimers
	limits    session.ClusterLimits
	migration migrationState
	arena     mem.Arena // the blobs of sessions and users
	tables
	registry table.Registry

	// The rest is not replicated.
	observers
	snapshots mem.SnapshotTracker
	quota     perEntryEvictionBudget
	effects   entryEffects

	// Of the current batch and command.
	awaited       bool // a caller waits for the batch's results
	callerSession callerSessionRef
	resultSlot    sessionSlot // the session in the result; 0 = none
}

// observers learn of changes to the state. They outlive a restore.
type observers struct {
	events    *eventRecorder // nil = events are disabled
	removed   func(session.ID, SessionEndCause)
	listeners appdb.Listeners // guarded by Machine.mu
}

// entryEffects collects what the commands of the current entry add to its ApplyResult.
type entryEffects struct {
	ended   []EndedSession
	emptied bool
}

// newState returns the initial state, which holds only the policy "default".
func newState(seed uint64, o observers) *state {
	s := emptyState(seed, o)
	s.level, s.history = 1, 1
	s.policies.add(newPolicy(contract.DefaultPolicy(), &s.sessions))
	return s
}

func emptyState(seed uint64, o observers) *state {
	s := &state{
		Env:       table.Env{Hasher: mem.Hasher(seed)},
		limits:    session.ClusterLimits{OnLimit: session.OnLimitReject},
		observers: o,
	}
	s.registerTables()
	s.timers = sessionTimers{env: &s.Env, sessions: &s.sessions, policies: &s.policies}
	s.sessions = sessionTable{env: &s.Env, arena: &s.arena}
	s.sessions.clear()
	s.users = userTable{env: &s.Env, arena: &s.arena, policies: &s.policies, seals: s.seals}
	s.users.clear()
	return s
}

// nextVersion returns the version for a changed user or policy: the entry's index, or higher if that is already used.
// Versions strictly increase, even within one entry.
func (s *state) nextVersion() uint64 {
	s.version = max(s.index, s.version+1)
	return s.version
}

// ApplyResult is the outcome of one entry. The caller owns it.
type ApplyResult struct {
	Index   uint64
	ClockMS int64 // the replicated clock after the entry
	// Ignored reports that the entry was proposed for a different Raft term than the one in which it was logged. It
	// changed nothing, not even the clock.
	Ignored bool
	Batches []BatchResult
	// Ended lists the expired sessions first, then those removed as side effects of commands, each in removal order.
	Ended []EndedSession
	// Emptied reports that an import began and discarded all users and sessions. They are not listed in Ended.
	Emptied bool
	// Messages between nodes about seal keys. They are not part of the state, so a node that restores a snapshot misses
	// them.
	SealQueries []SealKeyQuery
	SealReplies []SealKeyReply
	Events      []Event // in order; nil unless Options.Events is set
}

// BatchResult holds the results of one batch's commands, in order. They have no session payloads unless
// Options.Awaited returns true.
type BatchResult struct {
	Origin      string
	Incarnation uint64
	Number      uint64
	Results     []*fsmpb.Result
}

// EndedSession is a session that an entry removed without a command that targets it by id or user.
type EndedSession struct {
	ID         session.ID
	Number     uint64
	User       string
	Cause      SessionEndCause
	DeadlineMS int64 // 0 = never
}
