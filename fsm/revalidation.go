package fsm

import (
	"bytes"
	"cmp"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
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
		check.That("provider", len(m.RefreshToken) <= contract.MaxRefreshTokenBytes, "has too long a refresh_token"),
	)
}

// withProviderSession stores a refresh token, and returns claims that refer to it. m may be nil.
func (ss *sessionTable) withProviderSession(c sessionClaims, m *fsmpb.ProviderSession) sessionClaims {
	c.dueMS, c.refreshToken = m.GetDueMs(), ss.arena.Put(m.GetRefreshToken())
	return c
}

// scheduleRevalidation indexes a session if it is from an identity provider.
func (ss *sessionTable) scheduleRevalidation(slot sessionSlot, c sessionClaims) {
	if r := ss.at(slot); r.isFromProvider() {
		ss.revalidations.ReplaceOrInsert(sessionDueTime{ms: c.dueMS, seq: r.seq, slot: slot})
		ss.claimExpiries.ReplaceOrInsert(sessionDueTime{ms: c.expiryMS, seq: r.seq, slot: slot})
	}
}

// releaseProviderSession undoes scheduleRevalidation and frees the refresh token.
func (ss *sessionTable) releaseProviderSession(slot sessionSlot, c sessionClaims) {
	if r := ss.at(slot); r.isFromProvider() {
		ss.revalidations.Delete(sessionDueTime{ms: c.dueMS, seq: r.seq})
		ss.claimExpiries.Delete(sessionDueTime{ms: c.expiryMS, seq: r.seq})
		ss.arena.Free(c.refreshToken)
	}
}

// removeSessionsWithExpiredClaims removes some of the sessions from identity providers whose claims have expired.
func (s *state) removeSessionsWithExpiredClaims() {
	for before := s.sessions.n; before-s.sessions.n < MaxIdentityRevocations; {
		first, ok := s.sessions.claimExpiries.Min()
		if !ok || first.ms > s.ClockMS {
			return
		}
		s.events.withoutActor(func() { s.removeAndReport(first.slot, CauseProvider) })
	}
}

func (s *state) revalidateSession(c *fsmpb.RevalidateSession) *session.Error {
	claims, claimsErr := parseClaims(c.Claims)
	roles, rolesErr := parseExternalRoles(c.Roles)
	if err := cmp.Or(check.SessionID("id", c.Id), claimsErr, rolesErr, checkProviderSession(c.Provider)); err != nil {
		return err
	}
	slot := s.sessions.findByID(session.ID(c.Id))
	if slot == 0 || !s.sessions.at(slot).isFromProvider() || !s.isActive(slot) {
		return nil
	}
	old := s.sessions.relationsOf(s.sessions.at(slot)).claims
	switch {
	case old.dueMS != c.DueMs:
		return nil
	case c.Provider == nil:
		s.events.setSystemActor()
		s.removeAndReport(slot, CauseProvider)
		return nil
	case c.Claims == nil:
		claims = old
	default:
		rec := s.sessions.mutable(slot)
		rec.roles = commonRoles(rec.roles, roles)
	}
	s.sessions.releaseProviderSession(slot, old)
	claims = s.sessions.withProviderSession(claims, c.Provider)
	s.sessions.setClaims(slot, claims)
	s.sessions.scheduleRevalidation(slot, claims)
	return nil
}

// DueSessions returns up to limit active sessions of all nodes that are due for revalidation at nowMS, the longest due
// first.
func (m *Machine) DueSessions(nowMS int64, limit int) []contract.DueSession {
	return withReadLock(m, func(s *state) (due []contract.DueSession) {
		s.sessions.revalidations.AscendLessThan(sessionDueTime{ms: nowMS + 1}, func(e sessionDueTime) bool {
			if s.isActive(e.slot) {
				r := s.sessions.at(e.slot)
				due = append(due, contract.DueSession{
					ID: r.id, User: string(s.users.name(r.user)), DueAt: time.UnixMilli(e.ms),
					RefreshToken: bytes.Clone(s.arena.Get(s.sessions.relationsOf(r).claims.refreshToken)),
				})
			}
			return len(due) < limit
		})
		return due
	})
}
