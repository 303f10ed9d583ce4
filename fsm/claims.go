package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sessionClaims are what an external authenticator stated about a session's user. The zero value means none.
type sessionClaims struct {
	info     encodedUserInfo
	expiryMS int64
	// Of a session from an identity provider. The token is a blob of its own, so that checks do not copy it.
	dueMS        int64
	refreshToken mem.Ref
}

// claimsMark separates a label, which has no control characters, from the claims that follow it.
const claimsMark = "\x00"

// claimsTail is the size of the three numbers that end encoded claims.
const claimsTail = 3 * 8

func (c sessionClaims) appendTo(b []byte) []byte {
	return appendUint64s(append(b, c.info...), uint64(c.refreshToken), uint64(c.dueMS), uint64(c.expiryMS))
}

func decodeClaims(b []byte) sessionClaims {
	info, tail := b[:len(b)-claimsTail], b[len(b)-claimsTail:]
	return sessionClaims{
		info: encodedUserInfo(info), refreshToken: mem.Ref(binary.LittleEndian.Uint64(tail)),
		dueMS: int64(binary.LittleEndian.Uint64(tail[8:])), expiryMS: storedClaimsExpiryMS(tail),
	}
}

// storedClaimsExpiryMS reads the expiry from a blob that ends with encoded claims, without decoding the rest.
func storedClaimsExpiryMS(b []byte) int64 { return int64(binary.LittleEndian.Uint64(b[len(b)-8:])) }

// claimsExpiryMS returns when the claims of a session from an identity provider expire.
func (ss *sessionTable) claimsExpiryMS(x optionalSessionFields) int64 {
	return storedClaimsExpiryMS(ss.arena.Get(x.related))
}

// parseClaims validates claims; m may be nil.
func parseClaims(m *fsmpb.Claims) (sessionClaims, *session.Error) {
	if m == nil {
		return sessionClaims{}, nil
	}
	info, err := encodeUserInfo(m.Email, m.Groups)
	if err != nil {
		return sessionClaims{}, invalidValue("claims", err)
	}
	isValidExpiry := m.ExpiryMs > 0 && m.ExpiryMs <= MaxClockMS
	return sessionClaims{info: info, expiryMS: m.ExpiryMs}, check.That("claims", isValidExpiry, "have no valid expiry_ms")
}

// toProto is the inverse of parseClaims.
func (c sessionClaims) toProto() *fsmpb.Claims {
	if c == (sessionClaims{}) {
		return nil
	}
	info := c.info.decode()
	return &fsmpb.Claims{Email: info.Email, Groups: info.Groups, ExpiryMs: c.expiryMS}
}

// setClaims replaces the claims of a stored session.
func (ss *sessionTable) setClaims(slot sessionSlot, claims sessionClaims) {
	related := ss.relationsOf(ss.at(slot))
	if related.claims == claims {
		return
	}
	related.claims = claims
	rec := ss.mutable(slot)
	x := ss.optionalFieldsOf(rec)
	ss.arena.Replace(&x.related, related.encode())
	setFlag(&rec.flags, sessionRelated, x.related != 0)
	ss.setOptionalFields(rec, x)
}

// isFromProvider reports whether the session's user logged in through an identity provider. Such a session has claims,
// and ends when they expire.
func (r *sessionRec) isFromProvider() bool { return r.methods == methodOIDC }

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

// checkProviderLogin performs the validation of a login through an identity provider that needs no state.
func checkProviderLogin(c *fsmpb.CreateSession) *session.Error {
	const required, excluded = "is required with an identity provider", "is not allowed with an identity provider"
	return cmp.Or(
		check.Within("external", checkProviderSession(c.External.Provider)),
		check.That("external.claims", c.External.Claims != nil, required),
		check.That("external.auth_ms", c.External.AuthMs > 0, required),
		check.That("subject_hash", len(c.SubjectHash) > 0, required),
		check.That("user", contract.IsProviderUser(c.User), "does not name an identity provider"),
		check.That("permanent", !c.Permanent, excluded),
		check.That("idempotency", c.Idempotency == nil, excluded),
		check.That("user_version", c.UserVersion == 0, excluded),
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
		ss.due.ReplaceOrInsert(sessionDueTime{ms: c.dueMS, seq: r.seq, slot: slot})
		ss.unconfirmed.ReplaceOrInsert(sessionDueTime{ms: c.expiryMS, seq: r.seq, slot: slot})
	}
}

// releaseProviderSession undoes scheduleRevalidation and frees the refresh token.
func (ss *sessionTable) releaseProviderSession(slot sessionSlot, c sessionClaims) {
	if r := ss.at(slot); r.isFromProvider() {
		ss.due.Delete(sessionDueTime{ms: c.dueMS, seq: r.seq})
		ss.unconfirmed.Delete(sessionDueTime{ms: c.expiryMS, seq: r.seq})
		ss.arena.Free(c.refreshToken)
	}
}

// removeUnconfirmedSessions removes some of the sessions from identity providers whose claims have expired.
func (s *state) removeUnconfirmedSessions() {
	for before := s.sessions.n; before-s.sessions.n < MaxIdentityRevocations; {
		first, ok := s.sessions.unconfirmed.Min()
		if !ok || first.ms > s.ClockMS {
			return
		}
		s.events.withoutActor(func() { s.removeSessionAndReportEnded(first.slot, CauseProvider) })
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
		s.removeSessionAndReportEnded(slot, CauseProvider)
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
		s.sessions.due.AscendLessThan(sessionDueTime{ms: nowMS + 1}, func(e sessionDueTime) bool {
			if r := s.sessions.at(e.slot); s.isActive(e.slot) {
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
