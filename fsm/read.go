package fsm

import "github.com/hydrastore/hydrastore/session"

// reading runs f while nothing is applied. f must be short: applies wait for it.
func reading[T any](m *Machine, f func(s *state) T) T {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return f(m.state)
}

// ClockMS is the replicated clock.
func (m *Machine) ClockMS() int64 { return reading(m, func(s *state) int64 { return s.clock }) }

// Index is the log index of the last applied entry. It is visible when the entry begins to apply: whoever waits for an
// entry must wait for Apply to return.
func (m *Machine) Index() uint64 { return reading(m, func(s *state) uint64 { return s.index }) }

// FormatLevel is the replicated format level: entries are proposed at most at this level.
func (m *Machine) FormatLevel() uint32 { return reading(m, func(s *state) uint32 { return s.level }) }

// History counts the histories of this state: it begins with 1, and each restored backup begins a new one.
func (m *Machine) History() uint64 { return reading(m, func(s *state) uint64 { return s.history }) }

// LastSeq is the Seq of the session created last: the maxSeq of a list that shows what existed when it began.
func (m *Machine) LastSeq() uint64 {
	return reading(m, func(s *state) uint64 { return s.sessions.lastSeq })
}

// NextDeadlineMS is the earliest instant at which the machine has something to end; false = never, as it stands.
// While ended users' sessions wait for their removal it is the current clock.
func (m *Machine) NextDeadlineMS() (int64, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.nextDeadline()
}

// SessionByKey finds the living session that a key opens: its present key, or one that was rotated and is in its grace.
func (m *Machine) SessionByKey(h session.KeyHash) (Record, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot, state := m.state.live(h, m.self())
	if slot == 0 {
		return Record{}, false
	}
	r := m.state.record(slot)
	if state == keyInGrace {
		r.Rotate, r.KeyEndMS = !m.state.sessions.recs.At(slot).ofDevice(), 0
	}
	return r, true
}

// GraceEnd tells until when a key works that was rotated, or has an end of its own, 0 or an instant; false when it is
// none. Whoever asks knows the time better than the replicated clock.
func (m *Machine) GraceEnd(h session.KeyHash) (ms int64, rotated bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := m.state.findRetired(h)
	if slot == 0 {
		slot = m.state.findKey(h)
		if slot == 0 || !m.state.servedBy(m.self(), slot) {
			return 0, false
		}
		ms = m.state.keyEnd(slot)
		return ms, ms != 0
	}
	if !m.state.servedBy(m.self(), slot) {
		return 0, false
	}
	p := m.state.keyHistoryOf(slot)
	return p.retired[p.find(h)].graceMS, true
}

// SessionOfSpentKey finds the living session of a key that was rotated and whose grace is over. It opens nothing, and
// any command that presents it ends the session, unless that is bound to a device. A bound session is found by any of
// its keys: whoever asks knows the time better than the replicated clock.
func (m *Machine) SessionOfSpentKey(h session.KeyHash) (Record, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot, state := m.state.findAny(h, m.self())
	if state != keySpent && (state == keyUnknown || m.state.keyEnd(slot) == 0) {
		return Record{}, false
	}
	return m.state.record(slot), true
}

// SessionByID finds a living session.
func (m *Machine) SessionByID(id session.ID) (Record, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := m.state.serves(m.self(), id)
	if slot == 0 {
		return Record{}, false
	}
	return m.state.record(slot), true
}

// userRecord is a user as this node shows it.
func (m *Machine) userRecord(slot uint32) UserRecord {
	u := m.state.userRecord(slot)
	u.Sessions -= m.state.ownedByOthers(m.self(), slot)
	return u
}

// User finds a user by its folded name.
func (m *Machine) User(name string) (UserRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := m.state.findUser(name)
	if slot == 0 {
		return UserRecord{}, false
	}
	return m.userRecord(slot), true
}

// ListUsers returns up to limit accounts (at most one more than session.MaxPageSize, which tells that there are more)
// in the order of their names, those after the given one.
func (m *Machine) ListUsers(after string, limit int) []UserRecord {
	limit = min(limit, session.MaxPageSize+1)
	return reading(m, func(s *state) (out []UserRecord) {
		s.users.accounts.AscendGreaterOrEqual(accountKey{probe: []byte(after)}, func(k accountKey) bool {
			if len(out) >= limit {
				return false
			}
			if string(s.userName(k.slot)) != after {
				out = append(out, m.userRecord(k.slot))
			}
			return true
		})
		return out
	})
}

// HasAdmin tells whether any account has role admin.
func (m *Machine) HasAdmin() bool {
	return reading(m, func(s *state) bool { return s.users.admins > 0 })
}

// Policy finds a stored policy by name. Sessions can be made before "default" is stored: until then it has the values
// of session.DefaultPolicy.
func (m *Machine) Policy(name string) (session.Policy, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, p := m.state.policies.find(name)
	if p == nil || p.Version == 0 {
		return session.Policy{}, false
	}
	return p.Policy, true
}

// Limits are the limits of the whole cluster.
func (m *Machine) Limits() session.ClusterLimits {
	return reading(m, func(s *state) session.ClusterLimits { return s.limits })
}

// Policies returns all stored policies in the order of their names.
func (m *Machine) Policies() []session.Policy { return reading(m, (*state).storedPolicies) }

func (s *state) storedPolicies() (out []session.Policy) {
	for _, p := range s.policies.sorted() {
		if p.Version != 0 {
			out = append(out, p.Policy)
		}
	}
	return out
}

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
