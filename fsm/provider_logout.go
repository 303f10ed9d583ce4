package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// MaxIdentityRevocations is the maximum number of sessions that one RevokeIdentity command revokes. Sessions that end
// together with the last of them may exceed it.
const MaxIdentityRevocations = 512

// revokeIdentity revokes the sessions of a user who logged out at an identity provider. Only the command that revokes
// the last session consumes the logout token, so the provider can resend it if the node fails earlier.
func (s *state) revokeIdentity(c *fsmpb.RevokeIdentity, r *fsmpb.Result) *session.Error {
	subject, sid := identityHash(c.SubjectHash), identityHash(c.SidHash)
	token := identityHash(c.TokenHash)
	hasToken := token != contract.ProviderIdentityHash{}
	err := cmp.Or(
		checkIdentityHash("subject_hash", c.SubjectHash),
		checkIdentityHash("sid_hash", c.SidHash),
		checkIdentityHash("token_hash", c.TokenHash),
		check.Count("realm_users", len(c.RealmUsers), contract.MaxIdentityRealms),
		check.That("token_expiry_ms", hasToken == (c.TokenExpiryMs != 0), "must be set exactly with token_hash"),
		check.That("subject_hash", subject != sid || len(c.RealmUsers) > 0, "is required without sid_hash and realm_users"),
	)
	if err != nil {
		return err
	}
	by, err := s.authorize(c.Caller, 0)
	if err == nil && !by.mayActForOthers() {
		err = errMissingRole()
	}
	if err == nil && hasToken {
		err = s.logoutTokens.Check(token, c.TokenExpiryMs)
	}
	if err != nil {
		return err
	}
	if by.isAdmin() {
		s.suspendSiteKeys(s.users.bySubject.Get(subject)) // also if the user has no session
	}
	count, more := s.revokeByProviderIdentity(by, revokedIdentity(c))
	for _, name := range c.RealmUsers {
		count += s.revokeAppUser(name)
	}
	if hasToken && !more {
		s.logoutTokens.Use(token, c.TokenExpiryMs)
	}
	table.SetCount(r, count)
	r.More = more
	return nil
}

// revokedIdentity returns the hash of the provider's session if the command names one, and otherwise of its subject.
func revokedIdentity(c *fsmpb.RevokeIdentity) contract.ProviderIdentityHash {
	return cmp.Or(identityHash(c.GetSidHash()), identityHash(c.GetSubjectHash()))
}

// revokeAppUser revokes the sessions of an application user and returns their number.
func (s *state) revokeAppUser(name string) (revokedCount uint64) {
	if appUser := s.users.find(name); appUser != 0 {
		revokedCount = s.markUserSessionsRevoked(appUser, false, 0)
	}
	if revokedCount > 0 {
		s.events.add(Event{Kind: EventUserSessionsRevoked, User: name, Count: revokedCount, Cause: CauseProvider})
	}
	return revokedCount
}

// revokeByProviderIdentity revokes the active sessions with an identity hash that the caller may act on. more reports
// that some remain. The sources take turns, so that the many sessions of one service delay no others.
func (s *state) revokeByProviderIdentity(by caller, hash contract.ProviderIdentityHash) (count uint64, more bool) {
	mayRevoke := func(slot sessionSlot) bool { return s.checkMayActOnSession(by, slot) == nil }
	cursors := slices.DeleteFunc(s.sessions.oldestOfEachSource(hash), func(e providerIdentityIndexEntry) bool {
		return !s.mayRevokeByIdentity(by, e.source)
	})
	for first := s.sessions.n; len(cursors) > 0; cursors = cursors[1:] {
		from := cursors[0]
		slot := s.sessions.findByProviderIdentity(from, mayRevoke)
		if slot == 0 {
			continue
		}
		if first-s.sessions.n >= MaxIdentityRevocations {
			return count, true
		}
		from.seq = s.sessions.at(slot).seq // or each removal would examine the spared sessions again
		cursors = append(cursors, from)
		count += s.removeAfterProviderLogout(slot)
	}
	return count, false
}

// removeAfterProviderLogout returns the number of revoked sessions, with the delegated ones.
func (s *state) removeAfterProviderLogout(slot sessionSlot) uint64 {
	if !s.isActive(slot) {
		s.removeEndedSession(slot)
		return 0
	}
	if r := s.sessions.at(slot); r.isFromProvider() { // the token may name only the provider's session
		s.suspendSiteKeys(r.user)
	}
	before := s.sessions.n
	s.removeSession(slot, CauseProvider)
	return uint64(before - s.sessions.n)
}

// mayRevokeByIdentity reports whether a logout that the caller forwards reaches the sessions of a source. A service can
// name any subject without proof, so it reaches only sessions that it could have created.
func (s *state) mayRevokeByIdentity(by caller, source identitySource) bool {
	if source == sourceProvider {
		return by.isAdmin()
	}
	return s.mayActUnderPolicy(by, source.policy())
}

// IdentityOwner returns a user whom c logs out, or the zero KeyOwner if there is none.
func (m *Machine) IdentityOwner(c *fsmpb.RevokeIdentity) KeyOwner {
	return withReadLock(m, func(s *state) KeyOwner {
		for _, name := range c.RealmUsers {
			if s.users.find(name) != 0 { // a provider can name any number of unknown ones
				return KeyOwner{Name: name}
			}
		}
		user := s.users.bySubject.Get(identityHash(c.SubjectHash))
		if oldest := s.sessions.oldestOfEachSource(revokedIdentity(c)); len(oldest) > 0 {
			user = s.sessions.at(s.sessions.order.Find(oldest[0].seq)).user
		}
		if user == 0 {
			return KeyOwner{}
		}
		return KeyOwner{Name: string(s.users.name(user))}
	})
}

// CheckLogoutTokenUnused returns CodeExists if this node knows that a logout token has been used.
func (m *Machine) CheckLogoutTokenUnused(token contract.ProviderIdentityHash) error {
	return withReadLock(m, func(s *state) error {
		if err := s.logoutTokens.CheckUnused(token); err != nil {
			return err
		}
		return nil
	})
}
