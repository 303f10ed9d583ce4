package fsm

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// isFromProvider reports whether the session's user logged in through an identity provider. Such a session has claims,
// and ends when they expire.
func (r *sessionRec) isFromProvider() bool { return r.authMethods() == methodOIDC }

// checkProviderSession validates m, which may be nil.
func checkProviderSession(m *fsmpb.ProviderSession) *session.Error {
	if m == nil {
		return nil
	}
	return cmp.Or(
		check.That("provider", m.DueMs > 0 && m.DueMs <= MaxClockMS, "has no valid due_ms"),
		check.That("provider", len(m.Tokens) <= contract.MaxProviderTokensBytes, "has too long tokens"),
	)
}

// withProviderSession stores the tokens, and returns claims that refer to them. m may be nil.
func (ss *sessionTable) withProviderSession(c sessionClaims, m *fsmpb.ProviderSession) sessionClaims {
	if m == nil {
		return c
	}
	c.dueMS, c.tokens = m.GetDueMs(), ss.arena.Put(m.GetTokens())
	c.unconfirmed = m.GetUnconfirmed()
	return c
}

// scheduleRevalidation indexes a session if it is from an identity provider.
func (ss *sessionTable) scheduleRevalidation(slot sessionSlot, c sessionClaims) {
	if r := ss.at(slot); r.isFromProvider() {
		ss.revalidations.ReplaceOrInsert(sessionDueTime{ms: c.dueMS, seq: r.seq, slot: slot})
		ss.claimExpiries.ReplaceOrInsert(sessionDueTime{ms: c.expiryMS, seq: r.seq, slot: slot})
		if c.unconfirmed {
			ss.unconfirmed++
		}
	}
}

// releaseProviderSession undoes scheduleRevalidation and frees the tokens.
func (ss *sessionTable) releaseProviderSession(slot sessionSlot, c sessionClaims) {
	if r := ss.at(slot); r.isFromProvider() {
		ss.revalidations.Delete(sessionDueTime{ms: c.dueMS, seq: r.seq})
		ss.claimExpiries.Delete(sessionDueTime{ms: c.expiryMS, seq: r.seq})
		ss.arena.Free(c.tokens)
		if c.unconfirmed {
			ss.unconfirmed--
		}
	}
}

// removeSessionsWithExpiredClaims removes some of the sessions whose claims have expired.
func (s *state) removeSessionsWithExpiredClaims() {
	for before := s.sessions.n; before-s.sessions.n < MaxIdentityRevocations; {
		first, ok := s.sessions.claimExpiries.Min()
		if !ok || first.ms > s.ClockMS {
			return
		}
		s.events.withoutActor(func() { s.removeAndReport(first.slot, CauseUnconfirmed) })
	}
}

var refusalCauses = map[fsmpb.RevalidateSession_Refusal]SessionEndCause{
	fsmpb.RevalidateSession_REFUSAL_PROVIDER:    CauseRefused,
	fsmpb.RevalidateSession_REFUSAL_NOT_ALLOWED: CauseNotAllowed,
	fsmpb.RevalidateSession_REFUSAL_RENAMED:     CauseRenamed,
}

func (s *state) revalidateSession(c *fsmpb.RevalidateSession, r *fsmpb.Result) *session.Error {
	claims, claimsErr := parseClaims(c.Claims)
	roles, rolesErr := parseExternalRoles(c.Roles)
	cause, knownRefusal := refusalCauses[c.Refusal]
	err := cmp.Or(
		check.SessionID("id", c.Id), claimsErr, rolesErr, checkProviderSession(c.Provider),
		check.That("refusal", knownRefusal, "is unknown"),
	)
	if err != nil {
		return err
	}
	slot := s.sessions.findByID(session.ID(c.Id))
	isLive := slot != 0 && s.sessions.at(slot).isFromProvider() && s.isActive(slot)
	if !isLive || s.sessions.relationsOf(s.sessions.at(slot)).claims.dueMS != c.DueMs {
		table.SetCount(r, 0)
		return nil
	}
	user := s.sessions.at(slot).user
	switch {
	case c.Provider == nil:
		s.suspendSiteKeys(user)
	case c.Claims != nil:
		s.confirmSiteKeys(user, claims)
	}
	slots := []sessionSlot{slot}
	if c.SharesTokens {
		slots = append(slots, s.otherSessionsOfSubject(slot)...)
	}
	var growthKiB int64
	for _, slot := range slots {
		switch {
		case c.Provider == nil:
			s.events.setSystemActor()
			s.removeAndReport(slot, cause)
		case c.Claims == nil:
			growthKiB += s.replaceProviderSession(slot, s.sessions.relationsOf(s.sessions.at(slot)).claims, c.Provider)
		default:
			s.sessions.keepRoles(slot, roles)
			growthKiB += s.replaceProviderSession(slot, claims, c.Provider)
		}
	}
	if growthKiB > 0 {
		s.events.setSystemActor()
		s.evictAfterGrowth(slot, growthKiB)
	}
	table.SetCount(r, uint64(len(slots)))
	return nil
}

// shareTokensOfLogin gives the tokens and claims of a new session to the user's other sessions, whose refresh token the
// login has invalidated.
func (s *state) shareTokensOfLogin(created sessionSlot, m *fsmpb.ProviderSession) {
	rec := *s.sessions.at(created)
	claims := s.sessions.relationsOf(&rec).claims
	var growthKiB int64
	for _, slot := range s.otherSessionsOfSubject(created) {
		s.sessions.keepRoles(slot, rec.roles)
		growthKiB += s.replaceProviderSession(slot, claims, m)
	}
	s.evictAfterGrowth(created, growthKiB)
}

// sharedTokenWork is the processor time for replacing the tokens of one session. BenchmarkTokenSharingLogin measures
// 2 µs with tokens of 1,000 bytes; the rest allows for larger ones.
const sharedTokenWork = 10 * time.Microsecond

// TokenSharingWork estimates the processor time that a user's next login takes if it shares its tokens.
func (m *Machine) TokenSharingWork(user string) time.Duration {
	return withReadLock(m, func(s *state) time.Duration {
		slot := s.users.find(user)
		if slot == 0 {
			return 0
		}
		treap, roots := s.sessions.treap(ofUser), s.users.links.At(slot).roots
		return time.Duration(min(treap.size(roots[0])+treap.size(roots[1]), MaxIdentityRevocations)) * sharedTokenWork
	})
}

// otherSessionsOfSubject returns the other active sessions that a provider's user has from logins with the same
// subject. It examines the newest MaxIdentityRevocations of the provider's sessions with that subject.
func (s *state) otherSessionsOfSubject(of sessionSlot) (others []sessionSlot) {
	rec := s.sessions.at(of)
	newest := providerIdentityIndexEntry{
		hash: s.sessions.relationsOf(rec).subject, source: sourceProvider, seq: math.MaxUint64,
	}
	examined := 0
	s.sessions.identities.DescendLessOrEqual(newest, func(e providerIdentityIndexEntry) bool {
		if e.hash != newest.hash {
			return false
		}
		slot := s.sessions.order.Find(e.seq)
		if other := s.sessions.at(slot); slot != of && other.user == rec.user && s.isActive(slot) {
			others = append(others, slot)
		}
		examined++
		return examined < MaxIdentityRevocations
	})
	return others
}

// keepRoles takes all other roles from a session.
func (ss *sessionTable) keepRoles(slot sessionSlot, roles uint8) {
	rec := ss.mutable(slot)
	rec.roles = commonRoles(rec.roles, roles)
}

// replaceProviderSession replaces the claims, tokens and due time of a session from an identity provider. It returns
// by how much the session's charge has grown, which may be negative.
func (s *state) replaceProviderSession(
	slot sessionSlot, claims sessionClaims, m *fsmpb.ProviderSession,
) (growthKiB int64) {
	s.effects.work += keyspace.WorkOf(sharedTokenWork)
	ss := &s.sessions
	beforeKiB := s.chargeKiB(ss.at(slot))
	s.adjustCharges(ss.at(slot), -1)
	ss.releaseProviderSession(slot, ss.relationsOf(ss.at(slot)).claims)
	claims = ss.withProviderSession(claims, m)
	ss.setClaims(slot, claims)
	ss.scheduleRevalidation(slot, claims)
	s.adjustCharges(ss.at(slot), 1)
	return s.chargeKiB(ss.at(slot)) - beforeKiB
}

func (s *state) providerSessionAt(slot sessionSlot) contract.ProviderSession {
	r := s.sessions.at(slot)
	claims := s.sessions.relationsOf(r).claims
	return contract.ProviderSession{
		ID: r.id, User: string(s.users.name(r.user)), DueAt: time.UnixMilli(claims.dueMS),
		Tokens: bytes.Clone(s.arena.Get(claims.tokens)), Unconfirmed: claims.unconfirmed,
	}
}

// DueSessions returns up to limit active sessions of all nodes that are due for revalidation at nowMS, the longest due
// first. It returns one for each user, and none of exceptUsers. The user quota bounds how many sessions it skips.
func (m *Machine) DueSessions(nowMS int64, limit int, exceptUsers []string) []contract.ProviderSession {
	return withReadLock(m, func(s *state) (due []contract.ProviderSession) {
		skipped := map[userSlot]bool{}
		for _, name := range exceptUsers {
			skipped[s.users.find(name)] = true
		}
		s.sessions.revalidations.AscendLessThan(sessionDueTime{ms: nowMS + 1}, func(e sessionDueTime) bool {
			if user := s.sessions.at(e.slot).user; !skipped[user] && s.isActive(e.slot) {
				skipped[user] = true
				due = append(due, s.providerSessionAt(e.slot))
			}
			return len(due) < limit
		})
		return due
	})
}

// RevalidationDelayMS returns for how long the first revalidation or recheck has been due at nowMS; 0 if none is due.
// A session that has ended counts until it is removed.
func (m *Machine) RevalidationDelayMS(nowMS int64) int64 {
	return withReadLock(m, func(s *state) (delayMS int64) {
		if first, ok := s.sessions.revalidations.Min(); ok {
			delayMS = max(delayMS, nowMS-first.ms)
		}
		if first, ok := s.sessions.rechecks.Min(); ok {
			delayMS = max(delayMS, nowMS-first.ms)
		}
		return delayMS
	})
}

// ProviderSessionOf returns the session that a logout of the session id ends, if that is from an identity provider;
// otherwise nil.
func (m *Machine) ProviderSessionOf(id session.ID) *contract.ProviderSession {
	return withReadLock(m, func(s *state) *contract.ProviderSession {
		slot := s.sessions.findByID(id)
		if slot == 0 {
			return nil
		}
		slot = s.sessions.browserSessionOf(slot)
		if !s.sessions.at(slot).isFromProvider() {
			return nil
		}
		return new(s.providerSessionAt(slot))
	})
}
