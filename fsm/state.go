package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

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
