package fsm

import "github.com/hydrastore/hydrastore/session"

// withReadLock runs f with the state read-locked. f must be short, because it blocks Apply.
func withReadLock[T any](m *Machine, f func(s *state) T) T {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return f(m.state)
}

// ClockMS is the replicated clock.
func (m *Machine) ClockMS() int64 { return withReadLock(m, func(s *state) int64 { return s.ClockMS }) }

// Index returns the log index of the last applied entry. It advances when Apply starts, so callers that wait for an
// entry must wait for Apply to return.
func (m *Machine) Index() uint64 { return withReadLock(m, func(s *state) uint64 { return s.index }) }

// FormatLevel is the replicated format level: entries are proposed at most at this level.
func (m *Machine) FormatLevel() uint32 {
	return withReadLock(m, func(s *state) uint32 { return s.level })
}

// RestoreGeneration returns the history number, which starts at 1 and increases with each restore.
func (m *Machine) RestoreGeneration() uint64 {
	return withReadLock(m, func(s *state) uint64 { return s.history })
}

// LastSessionSeq returns the sequence number of the newest session. Passing it to ListSessions as maxSeq limits a paged
// listing to the sessions that existed when it began.
func (m *Machine) LastSessionSeq() uint64 {
	return withReadLock(m, func(s *state) uint64 { return s.sessions.lastSeq })
}

// NextDeadlineMS returns the earliest time at which something expires, or false if nothing does. While revoked sessions
// await removal, it returns the current clock.
func (m *Machine) NextDeadlineMS() (int64, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.nextDeadline()
}

// SessionByKey finds an active session by its current key, or by a rotated key in its grace period.
func (m *Machine) SessionByKey(h session.KeyHash) (SessionRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot, state := m.state.findValidKey(h, m.self())
	if slot == 0 {
		return SessionRecord{}, false
	}
	r := m.state.sessionRecord(slot)
	if state == keyInGrace {
		r.Rotate, r.KeyExpiryMS = !m.state.sessions.at(slot).requiresDeviceBinding(), 0
	}
	return r, true
}

// KeyExpiry returns when a rotated or device-bound key expires (0 = already expired), or false for any other key. The
// caller compares it with its own time, which is more recent than the replicated clock.
func (m *Machine) KeyExpiry(h session.KeyHash) (ms int64, rotated bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := m.state.sessions.findByRetiredKey(h)
	if slot == 0 {
		slot = m.state.sessions.findByKeyHash(h)
		if slot == 0 || !m.state.sessions.isServedByNode(m.self(), slot) {
			return 0, false
		}
		ms = m.state.sessions.keyExpiry(slot)
		return ms, ms != 0
	}
	if !m.state.sessions.isServedByNode(m.self(), slot) {
		return 0, false
	}
	p := m.state.sessions.keyHistoryOf(slot)
	return p.retired[p.find(h)].graceMS, true
}

// SessionBySupersededKey finds the active session of a rotated key whose grace period is over. Such a key is invalid,
// and any command that presents it revokes the session unless that is device-bound. A bound session is found by any of
// its keys, because the caller's time is more recent than the replicated clock.
func (m *Machine) SessionBySupersededKey(h session.KeyHash) (SessionRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot, state := m.state.findSessionAndKeyState(h, m.self())
	if state != keySuperseded && (state == keyUnknown || m.state.sessions.keyExpiry(slot) == 0) {
		return SessionRecord{}, false
	}
	return m.state.sessionRecord(slot), true
}

// SessionByID finds an active session.
func (m *Machine) SessionByID(id session.ID) (SessionRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := m.state.findSessionServedByNode(m.self(), id)
	if slot == 0 {
		return SessionRecord{}, false
	}
	return m.state.sessionRecord(slot), true
}

// visibleUserRecord returns a user, without counting other nodes' local sessions.
func (m *Machine) visibleUserRecord(slot userSlot) UserRecord {
	u := m.state.userRecord(slot)
	u.Sessions -= m.state.sessions.countOnOtherNodes(m.self(), slot)
	return u
}

// User finds a user by its folded name.
func (m *Machine) User(name string) (UserRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := m.state.users.find(name)
	if slot == 0 {
		return UserRecord{}, false
	}
	return m.visibleUserRecord(slot), true
}

// ListUsers returns up to limit accounts whose names sort after the given one, in order. limit is capped at
// session.MaxPageSize+1, so callers can detect a further page.
func (m *Machine) ListUsers(after string, limit int) []UserRecord {
	limit = min(limit, session.MaxPageSize+1)
	return withReadLock(m, func(s *state) (out []UserRecord) {
		s.users.accounts.AscendGreaterOrEqual(accountIndexKey{probe: []byte(after)}, func(k accountIndexKey) bool {
			if len(out) >= limit {
				return false
			}
			if string(s.users.name(k.slot)) != after {
				out = append(out, m.visibleUserRecord(k.slot))
			}
			return true
		})
		return out
	})
}

// HasAdmin reports whether any account has role admin.
func (m *Machine) HasAdmin() bool {
	return withReadLock(m, func(s *state) bool { return s.users.admins > 0 })
}

// Policy finds a stored policy by name. Sessions can be created before "default" is stored; they then use
// contract.DefaultPolicy.
func (m *Machine) Policy(name string) (session.Policy, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, p := m.state.policies.find(name)
	if p == nil || p.Version == 0 {
		return session.Policy{}, false
	}
	return p.Policy, true
}

// Limits returns the cluster-wide limits.
func (m *Machine) Limits() session.ClusterLimits {
	return withReadLock(m, func(s *state) session.ClusterLimits { return s.limits })
}

// Policies returns all stored policies in the order of their names.
func (m *Machine) Policies() []session.Policy {
	return withReadLock(m, func(s *state) []session.Policy { return s.policies.stored() })
}

func (ps *policyTable) stored() (out []session.Policy) {
	for _, p := range ps.sorted() {
		if p.Version != 0 {
			out = append(out, p.Policy)
		}
	}
	return out
}

// Stats are counts of the state, for metrics.
type Stats struct {
	Sessions           int // stored, including expired ones; excludes other nodes' local sessions
	Users              int // accounts
	ShellUsers         int // users known only through their sessions
	Addresses          int // distinct client networks
	Policies           int
	BlobBytes          int64 // memory that names, user agents, password hashes and attributes occupy
	IdempotencyRecords int
	AttemptCounters    int // of the login throttle
	KnownNetworks      int // networks, and pairs of network and user, with a successful login
	UsedChallenges     int // currently remembered
	PendingPurges      int // users whose revoked sessions await removal
	RetiredKeys        int // rotated keys of stored sessions
	GraceSessions      int // sessions with a rotated key that is still valid
}

// Stats returns the current counts.
func (m *Machine) Stats() Stats {
	return withReadLock(m, func(s *state) Stats {
		return Stats{
			Sessions:           s.sessions.n - s.sessions.countOnOtherNodes(m.self(), 0),
			Users:              s.users.accounts.Len(),
			ShellUsers:         s.users.shells,
			Addresses:          s.sessions.byAddress.Len,
			Policies:           s.policies.n,
			BlobBytes:          s.arena.Bytes,
			IdempotencyRecords: s.idempotency.Len(),
			AttemptCounters:    s.throttle.CounterCount(),
			KnownNetworks:      s.throttle.KnownNetworkCount(),
			UsedChallenges:     s.challenges.UsedCount(),
			PendingPurges:      s.users.purges,
			RetiredKeys:        s.sessions.byRetired.Len,
			GraceSessions:      s.sessions.graces.Len(),
		}
	})
}

// SessionLimitUsage returns the highest utilization, as a fraction, of any policy's or the cluster's max_sessions limit
// that rejects logins when full. It returns 0 if there is no such limit.
func (m *Machine) SessionLimitUsage() float64 { return withReadLock(m, (*state).sessionLimitUsage) }

func (s *state) sessionLimitUsage() (greatest float64) {
	use := func(limit int, o session.OnLimit, scope quotaScope) {
		if limit > 0 && !o.Evicts() {
			greatest = max(greatest, float64(scope.count())/float64(limit))
		}
	}
	for i, p := range s.policies.all() {
		if p != nil {
			use(p.MaxSessions, p.OnLimit, policyQuotaScope{s: s, policy: uint8(i), countPermanent: p.PermanentCounted})
		}
	}
	use(s.limits.MaxSessions, s.limits.OnLimit, clusterQuotaScope{s: s})
	return greatest
}
