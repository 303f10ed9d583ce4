package fsm

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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

// parseClaims validates claims; m may be nil.
func parseClaims(m *fsmpb.Claims) (c sessionClaims, ok bool) {
	if m == nil {
		return c, true
	}
	c.expiryMS = m.ExpiryMs
	c.info, ok = encodeUserInfo(m.Email, m.Groups)
	return c, ok && m.ExpiryMs > 0 && validTime(m.ExpiryMs)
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
func (s *state) setClaims(slot uint32, claims sessionClaims) {
	related := s.relationsOf(s.sessions.recs.At(slot))
	if related.claims == claims {
		return
	}
	related.claims = claims
	rec := s.mutableSession(slot)
	x := s.optionalFieldsOf(rec)
	s.arena.Free(x.related, s.shared)
	x.related = s.arena.Put(related.encode())
	rec.flags = rec.flags&^sessionRelated | sessionRelated*boolToByte(x.related != 0)
	s.setOptionalFields(rec, x)
}

// isFromProvider reports whether the session's user logged in through an identity provider. Such a session has claims,
// and ends when they expire.
func (r *sessionRec) isFromProvider() bool { return r.methods == methodOIDC }

func isValidProviderSession(m *fsmpb.ProviderSession) bool {
	return m.GetDueMs() > 0 && validTime(m.DueMs) && len(m.RefreshToken) <= contract.MaxRefreshTokenBytes
}

// isValidProviderLogin performs the validation of a login through an identity provider that needs no state.
func isValidProviderLogin(c *fsmpb.CreateSession) bool {
	return isValidProviderSession(c.External.Provider) && c.External.Claims != nil && c.External.AuthMs > 0 &&
		contract.IsProviderUser(c.User) && len(c.SubjectHash) > 0 && !c.Permanent && c.Idempotency == nil &&
		c.UserVersion == 0
}

// withProviderSession stores a refresh token, and returns claims that refer to it. m may be nil.
func (s *state) withProviderSession(c sessionClaims, m *fsmpb.ProviderSession) sessionClaims {
	c.dueMS, c.refreshToken = m.GetDueMs(), s.arena.Put(m.GetRefreshToken())
	return c
}

// scheduleRevalidation indexes a session if it is from an identity provider.
func (s *state) scheduleRevalidation(slot uint32, c sessionClaims) {
	if r := s.sessions.recs.At(slot); r.isFromProvider() {
		s.sessions.due.ReplaceOrInsert(sessionDueTime{ms: c.dueMS, seq: r.seq, slot: slot})
		s.sessions.unconfirmed.ReplaceOrInsert(sessionDueTime{ms: c.expiryMS, seq: r.seq, slot: slot})
	}
}

// releaseProviderSession undoes scheduleRevalidation and frees the refresh token.
func (s *state) releaseProviderSession(slot uint32, c sessionClaims) {
	if r := s.sessions.recs.At(slot); r.isFromProvider() {
		s.sessions.due.Delete(sessionDueTime{ms: c.dueMS, seq: r.seq})
		s.sessions.unconfirmed.Delete(sessionDueTime{ms: c.expiryMS, seq: r.seq})
		s.arena.Free(c.refreshToken, s.shared)
	}
}

// removeUnconfirmedSessions removes some of the sessions from identity providers whose claims have expired.
func (s *state) removeUnconfirmedSessions() {
	for before := s.sessions.n; before-s.sessions.n < MaxIdentityRevocations; {
		first, ok := s.sessions.unconfirmed.Min()
		if !ok || first.ms > s.clock {
			return
		}
		s.withoutActor(func() { s.removeSessionAndReportEnded(first.slot, CauseProvider) })
	}
}

func (s *state) revalidateSession(c *fsmpb.RevalidateSession) *session.Error {
	id, isID := parseSessionID(c.Id)
	claims, areClaims := parseClaims(c.Claims)
	roles, areRoles := parseExternalAuthRoles(c.Roles)
	if !isID || !areClaims || !areRoles || c.Provider != nil && !isValidProviderSession(c.Provider) {
		return errMalformedCommand()
	}
	slot := s.findByID(id)
	if slot == 0 || !s.sessions.recs.At(slot).isFromProvider() || !s.isActive(slot) {
		return nil
	}
	old := s.relationsOf(s.sessions.recs.At(slot)).claims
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
		rec := s.mutableSession(slot)
		rec.roles = commonRoles(rec.roles, roles)
	}
	s.releaseProviderSession(slot, old)
	claims = s.withProviderSession(claims, c.Provider)
	s.setClaims(slot, claims)
	s.scheduleRevalidation(slot, claims)
	return nil
}

// DueSessions returns up to limit active sessions of all nodes that are due for revalidation at nowMS, the longest due
// first.
func (m *Machine) DueSessions(nowMS int64, limit int) []contract.DueSession {
	return withReadLock(m, func(s *state) (due []contract.DueSession) {
		s.sessions.due.AscendLessThan(sessionDueTime{ms: nowMS + 1}, func(e sessionDueTime) bool {
			if r := s.sessions.recs.At(e.slot); s.isActive(e.slot) {
				due = append(due, contract.DueSession{
					ID: r.id, User: string(s.userName(r.user)), DueAt: time.UnixMilli(e.ms),
					RefreshToken: bytes.Clone(s.arena.Get(s.relationsOf(r).claims.refreshToken)),
				})
			}
			return len(due) < limit
		})
		return due
	})
}
