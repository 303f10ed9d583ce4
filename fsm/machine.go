package fsm

import (
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// Options of a Machine.
type Options struct {
	// HashSeed seeds the in-memory hash tables against crafted names and addresses. It may differ between nodes and
	// runs: nothing that is replicated or written depends on it.
	HashSeed uint64
	// EndsPerEntry bounds how many sessions one entry ends by itself that does not say so; 0 = DefaultEndsPerEntry. It is
	// part of the replicated rules: all nodes of a cluster must use the same value.
	EndsPerEntry int
	// Awaited tells whether anybody on this node waits for the results of a batch: those of others come with their code
	// alone, which saves two nodes of three much of the work. It is called on the applying goroutine. It may differ
	// between nodes and runs: the state does not depend on it. nil = all are awaited.
	Awaited func(term uint64, origin string, incarnation uint64) bool
	// Removed is told the id of every session that is taken out of the state, and why it ended, on the applying goroutine
	// and with the state locked: it must not ask the machine anything. Sessions that Restore, or a filling that begins
	// (Applied.Emptied), puts out of the way at once are not told. nil = nobody.
	Removed func(session.ID, Cause)
	// Self returns the id of this node. Reads show no session that another node owns. It is called by readers, with the
	// state locked. nil = this is no node.
	Self func() string
	// Events makes Apply tell what it did. It may differ between nodes and runs: the state does not depend on it.
	Events bool
}

const (
	// DefaultEndsPerEntry keeps the ending of a backlog around a millisecond an entry.
	DefaultEndsPerEntry = 128
	// SupportedFormatLevel is the highest format level that this code applies.
	SupportedFormatLevel = 1
)

// Machine is the replicated state machine. Apply, Snapshot and Restore belong to one goroutine, in log order; all
// other methods are safe to call from any goroutine at any time, and see each command of an entry whole or not at all.
type Machine struct {
	// mu is held for writing by slices of an entry, for reading by reads. The applying goroutine reads without it.
	mu           sync.RWMutex
	state        *state
	seed         uint64
	restores     uint64 // how often the state was replaced
	endsPerEntry int
	awaited      func(term uint64, origin string, incarnation uint64) bool
	self         func() string
	listeners    listeners     // guarded by mu
	events       *recorder     // nil = nobody asks
	phase        atomic.Uint32 // of state.moving, for those who ask at every request
}

// New makes a machine as it stands before the first entry: it has the policy "default" with the first values of
// session.DefaultPolicy, and nothing else.
func New(o Options) *Machine {
	m := &Machine{
		state: newState(o.HashSeed), seed: o.HashSeed, endsPerEntry: o.EndsPerEntry, awaited: o.Awaited, self: o.Self,
	}
	if m.endsPerEntry == 0 {
		m.endsPerEntry = DefaultEndsPerEntry
	}
	if m.awaited == nil {
		m.awaited = func(uint64, string, uint64) bool { return true }
	}
	if m.self == nil {
		m.self = func() string { return "" }
	}
	if o.Events {
		m.events = &recorder{}
		m.state.events = m.events
	}
	m.listeners = listeners{}
	m.state.removed, m.state.listeners = o.Removed, m.listeners
	return m
}

// state is everything that the log has made. Apply writes it, reads read it, a restore replaces it as a whole.
type state struct {
	index   uint64 // of the last applied entry
	clock   int64
	level   uint32
	history uint64
	version uint64 // the highest version that a user or a policy was given

	sessions sessions
	users    users
	policies policies
	seals    seals
	arena    mem.Arena

	idem             *ttlmap.Map[idempotentLogin] // by scope
	attempts         *ttlmap.Map[uint64]          // see countAttempt
	attemptSerial    uint64                       // counts the calls of countAttempt
	knownNetworks    *ttlmap.Map[struct{}]        // the networks of password logins, alone and paired with each user
	usedChallenges   *ttlmap.Map[struct{}]
	challengeSecrets []challengeSecret // of at most two hours, ascending
	tombstones, bans *ttlmap.Map[tombstone]
	logouts          *ttlmap.Map[struct{}] // used logout tokens

	sharing   mem.Snapshots
	shared    uint64 // the newest snapshot that ran when the present entry began
	hasher    mem.Hasher
	by        authorized
	events    *recorder // nil = nobody asks
	removed   func(session.ID, Cause)
	listeners listeners
	origin    string // the node whose batch is applied
	awaited   bool   // somebody waits for the results of that
	shown     uint32 // the session that the present command's result is about; 0 = none

	smallest  NodeMemory
	staging   staging
	assembled map[*fsmpb.Chunk]*fsmpb.Command // the large commands that the present entry completes

	leases   []lease // in the order of their names
	activity activity
	moving   moving
	limits   session.ClusterLimits
	quota    quotaWork
	pinned   uint32 // a user that stays though its last session goes: the one that logs in

	endedByCommands []Ended // in the present entry
	emptied         bool    // by it
	sealQuestions   []SealQuestion
	sealAnswers     []SealAnswer
}

// newState is the state before the first entry: a policy "default", nobody and nothing else.
func newState(seed uint64) *state {
	s := emptyState(seed)
	s.level, s.history = 1, 1
	s.policies.add(newPolicy(session.DefaultPolicy(), &s.sessions))
	return s
}

func emptyState(seed uint64) *state {
	s := &state{hasher: mem.Hasher(seed), limits: session.ClusterLimits{OnLimit: session.OnLimitRefuse}}
	s.idem = ttlmap.New[idempotentLogin](ttlmap.ByInsertion, s.hasher, &s.shared)
	s.attempts = ttlmap.New[uint64](ttlmap.ByInsertion, s.hasher, &s.shared)
	s.knownNetworks = ttlmap.New[struct{}](ttlmap.ByInsertion, s.hasher, &s.shared)
	s.usedChallenges = ttlmap.New[struct{}](ttlmap.ByInsertion, s.hasher, &s.shared)
	s.bans = ttlmap.New[tombstone](ttlmap.ByExpiry, s.hasher, &s.shared)
	s.initSessions()
	s.initUsers()
	return s
}

// expireTables frees the memory of expired entries. Lookups do not depend on it.
func (s *state) expireTables() {
	s.idem.Expire(s.clock)
	s.attempts.Expire(s.clock)
	s.knownNetworks.Expire(s.clock)
	s.usedChallenges.Expire(s.clock)
	s.tombstones.Expire(s.clock)
	s.bans.Expire(s.clock)
	s.logouts.Expire(s.clock)
	for len(s.challengeSecrets) > 0 && s.challengeSecrets[0].endMS() <= s.clock {
		s.challengeSecrets = s.challengeSecrets[1:]
	}
}

// nextVersion gives the version of a changed user or policy: the index of the entry, or more when earlier changes have
// used that up. So it only grows, and two changes in one entry never share a version.
func (s *state) nextVersion() uint64 {
	s.version = max(s.index, s.version+1)
	return s.version
}

// Applied is the outcome of one entry. It is the caller's.
type Applied struct {
	Index   uint64
	ClockMS int64 // the replicated clock after the entry
	// Ignored: the entry was meant for another epoch than the log's term. It has changed nothing, not even the clock.
	Ignored bool
	Batches []AppliedBatch
	// in the order in which they ended: first those that were due, then what commands ended beside their purpose
	Ended []Ended
	// Emptied: a filling began, and all users and sessions that there were are forgotten, none of them among Ended.
	Emptied bool
	// What nodes ask each other about seal keys. It is not part of the state: whoever restores a snapshot misses it.
	SealQuestions []SealQuestion
	SealAnswers   []SealAnswer
	Events        []Event // in the order in which they happened; nil unless Options.Events asks for them
}

// AppliedBatch has the results of one batch's commands, in their order. What Options.Awaited does not ask for has no
// payload of sessions.
type AppliedBatch struct {
	Origin      string
	Incarnation uint64
	Number      uint64
	Results     []*fsmpb.Result
}

// Ended is a session that the machine removed in an entry, without a command that names it by its id or its user.
type Ended struct {
	ID         session.ID
	Number     uint64
	User       string
	Cause      Cause
	DeadlineMS int64 // 0 = never
}
