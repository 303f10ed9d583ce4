package fsm

// Stats are counts of the state, for metrics.
type Stats struct {
	Sessions            int // stored, including expired ones; excludes other nodes' local sessions
	Users               int // accounts
	UsersWithoutAccount int // users known only through their sessions
	Addresses           int // distinct client networks
	Policies            int
	BlobBytes           int64 // memory that names, user agents, password hashes and attributes occupy
	FragmentedBytes     int64 // memory that a compaction of those would release; differs between nodes
	IdempotencyRecords  int
	AttemptCounters     int // of the login throttle
	KnownNetworks       int // records: networks, pairs of network and user, and per-user counters of new networks
	UsedChallenges      int // currently remembered
	PendingPurges       int // users whose revoked sessions await removal
	RetiredKeys         int // rotated keys of stored sessions
	GraceSessions       int // sessions with a rotated key that is still valid
	UnconfirmedSessions int // sessions whose last revalidation or recheck had no result
}

// Stats returns the current counts.
func (m *Machine) Stats() Stats {
	return withReadLock(m, func(s *state) Stats {
		return Stats{
			Sessions:            s.sessions.n - s.sessions.countOnOtherNodes(m.self(), 0),
			Users:               s.users.accounts.Len(),
			UsersWithoutAccount: s.users.withoutAccount,
			Addresses:           s.sessions.byAddress.Len,
			Policies:            s.policies.n,
			BlobBytes:           s.arena.Bytes,
			FragmentedBytes:     s.arena.FragmentedBytes(),
			IdempotencyRecords:  s.idempotency.Len(),
			AttemptCounters:     s.throttle.CounterCount(),
			KnownNetworks:       s.throttle.KnownNetworkCount(),
			UsedChallenges:      s.challenges.UsedCount(),
			PendingPurges:       s.users.purges,
			RetiredKeys:         s.sessions.byRetired.Len,
			GraceSessions:       s.sessions.graces.Len(),
			UnconfirmedSessions: s.sessions.unconfirmed,
		}
	})
}
