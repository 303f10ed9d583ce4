package fsm

import "github.com/hydrastore/hydrastore/session"

// Stats are figures of the state, for metrics.
type Stats struct {
	Sessions           int // recorded, and not another node's: those due but not ended yet are among them
	Users              int // accounts
	ShellUsers         int // users known only through their sessions
	Addresses          int // different client addresses
	Policies           int
	BlobBytes          int64 // memory that names, user agents, password hashes and attributes occupy
	IdempotencyRecords int
	AttemptCounters    int // of the login throttle
	KnownNetworks      int // from which somebody has logged in, and users who have logged in from them
	UsedChallenges     int // that are remembered
	PendingPurges      int // users whose ended sessions wait for their removal
	RetiredKeys        int // keys that were rotated, of recorded sessions
	GraceSessions      int // sessions with a rotated key that works still
}

// Stats returns figures for metrics.
func (m *Machine) Stats() Stats {
	return reading(m, func(s *state) Stats {
		return Stats{
			Sessions: s.sessions.n - s.ownedByOthers(m.self(), 0), Users: s.users.accounts.Len(), ShellUsers: s.users.shells,
			Addresses: s.sessions.byAddress.Len, Policies: s.policies.n, BlobBytes: s.arena.Bytes,
			IdempotencyRecords: s.idem.Len(), AttemptCounters: s.attempts.Len(), KnownNetworks: s.knownNetworks.Len(),
			UsedChallenges: s.usedChallenges.Len(), PendingPurges: s.users.purges,
			RetiredKeys: s.sessions.byRetired.Len, GraceSessions: s.sessions.graces.Len(),
		}
	})
}

// LimitUsed is the greatest share in use of a limit that refuses log-ins when it is full: a policy's max_sessions, or
// the cluster's. 0 = there is no such limit.
func (m *Machine) LimitUsed() float64 { return reading(m, (*state).limitUsed) }

func (s *state) limitUsed() (greatest float64) {
	use := func(most int, o session.OnLimit, of counted) {
		if most > 0 && !o.Evicts() {
			greatest = max(greatest, float64(of.count())/float64(most))
		}
	}
	for i, p := range s.policies.all() {
		if p != nil {
			use(p.MaxSessions, p.OnLimit, policySessions{s: s, policy: uint8(i), countPermanent: p.PermanentCounted})
		}
	}
	use(s.limits.MaxSessions, s.limits.OnLimit, allSessions{s: s})
	return greatest
}
