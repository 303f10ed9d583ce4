package fsm

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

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
	snapshots      *mem.SnapshotTracker // a pointer, so that a snapshot does not keep a replaced state alive
	holds          []*snapshotHold      // of the snapshots that were running when the last entry began, or began since
	discardedBytes int64                // see discardContent
	compaction     compaction
	relocations    []mem.Relocation // that the running pass of defragmentation has left
	evictionBudget evictionBudget
	effects        entryEffects

	bytesAfterPacking int64 // accounted and spare, when packRecords last had work

	// Of the current batch and command.
	awaited       bool        // a caller waits for the batch's results
	lock          sync.Locker // the write lock, which Apply holds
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
	ended     []EndedSession
	emptied   bool
	work      keyspace.Work
	addedKeys int      // by applications
	paused    []string // applications; see PauseApplication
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
		snapshots: &mem.SnapshotTracker{},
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
