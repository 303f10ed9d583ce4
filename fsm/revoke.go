package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// MaxRevokeIDs bounds the ids of one RevokeSessions.
const MaxRevokeIDs = 512

func (s *state) revokeSession(c *fsmpb.RevokeSession, r *fsmpb.Result) *session.Error {
	if len(c.Id) == 0 {
		return s.revokeByKey(c, r)
	}
	if err := cmp.Or(check.SessionID("id", c.Id), check.That("key_hash", len(c.KeyHash) == 0, "excludes id")); err != nil {
		return err
	}
	slot := s.findSessionServedByNode(s.Origin, session.ID(c.Id))
	var owner userSlot
	if slot != 0 {
		owner = s.sessions.at(slot).user
	}
	by, err := s.authorize(c.Caller, owner)
	switch {
	case isForbidden(err) && c.Caller.OrOwner, err == nil && owner == 0:
		// Hide the session's existence from other users.
		return contract.ErrNoSuchSession()
	case err != nil:
		return err
	}
	if err := s.checkMayActOnSession(by, slot); err != nil {
		return err
	}
	s.removeSession(slot, CauseRevoked)
	table.SetCount(r, 1)
	return nil
}

// revokeByKey logs out a key. An invalid key is not an error, because the session is gone either way.
func (s *state) revokeByKey(c *fsmpb.RevokeSession, r *fsmpb.Result) *session.Error {
	if err := cmp.Or(check.KeyHash("key_hash", c.KeyHash), check.Address("address", c.Address)); err != nil {
		return err
	}
	key := session.KeyHash(c.KeyHash)
	if c.Caller != nil {
		if _, err := s.authorize(c.Caller, 0); err != nil {
			return err
		}
	}
	slot, _ := s.resolveKeyAnyAddress(key, c.Address, false) // a superseded key may revoke it too
	if slot == 0 {
		table.SetCount(r, 0)
		return nil
	}
	if c.Caller == nil {
		s.setSessionActor(slot, c.Address)
	}
	s.removeSession(s.sessions.browserSessionOf(slot), CauseLogout)
	table.SetCount(r, 1)
	return nil
}

func (s *state) revokeSessions(c *fsmpb.RevokeSessions, r *fsmpb.Result) *session.Error {
	if len(c.Ids) > MaxRevokeIDs {
		return reject.ClusterLimit("ids")
	}
	for _, id := range c.Ids {
		if err := check.SessionID("ids", id); err != nil {
			return err
		}
	}
	by, err := s.authorize(c.Caller, 0)
	ownOnly := isForbidden(err) && c.Caller.OrOwner
	if ownOnly {
		by, err = s.authorizeForOwnSessions(c.Caller)
	}
	if err != nil {
		return err
	}
	if !ownOnly && !by.isAdmin() {
		if err := s.checkMayRevokeAll(by, c.Ids); err != nil {
			return err
		}
	}
	count := uint64(0)
	for _, id := range c.Ids {
		slot := s.findSessionServedByNode(s.Origin, session.ID(id))
		if slot == 0 || (ownOnly && s.sessions.at(slot).user != by.user) {
			continue
		}
		before := s.sessions.n
		s.removeSession(slot, CauseRevoked)
		count += uint64(before - s.sessions.n) // includes its delegated sessions
	}
	table.SetCount(r, count)
	return nil
}

// checkMayRevokeAll is checkMayActOnSession for the active sessions among valid IDs.
func (s *state) checkMayRevokeAll(by caller, ids [][]byte) *session.Error {
	for _, id := range ids {
		slot := s.findSessionServedByNode(s.Origin, session.ID(id))
		if slot == 0 {
			continue
		}
		if err := s.checkMayActOnSession(by, slot); err != nil {
			return err
		}
	}
	return nil
}

// authorizeForOwnSessions authorizes a caller that acts only on its own user's sessions.
func (s *state) authorizeForOwnSessions(a *fsmpb.Caller) (caller, *session.Error) {
	return s.authorize(&fsmpb.Caller{KeyHash: a.KeyHash, Verified: a.Verified, Address: a.Address}, 0)
}

func (s *state) revokeUserSessions(c *fsmpb.RevokeUserSessions, r *fsmpb.Result) *session.Error {
	if err := cmp.Or(check.UserName("user", c.User), check.OptionalSessionID("except_id", c.ExceptId)); err != nil {
		return err
	}
	user := s.users.find(c.User)
	by, err := s.authorize(c.Caller, user)
	if err != nil {
		return err
	}
	if !by.isAdmin() && by.user != user && s.isPrivilegedUser(user) {
		return contract.ErrPrivilegedTarget()
	}
	hadSetupLink := s.setupLinks.Has(c.User, s.ClockMS)
	s.setupLinks.Delete(c.User) // its holder could log in again
	if user == 0 {
		table.SetCount(r, 0)
		return nil
	}
	exempt := s.exemptSessionSeq(user, c.ExceptId)
	var revokedCount uint64
	if c.Permanent {
		revokedCount = s.markUserSessionsRevoked(user, true, exempt)
	} else {
		revokedCount = s.revokeLoginsAndSiteKeys(user, exempt)
	}
	table.SetCount(r, revokedCount)
	// Any user could repeat such a revocation, and flood the audit log.
	isOwnWithoutEffect := by.user == user && revokedCount == 0 && !hadSetupLink
	if s.events != nil && !isOwnWithoutEffect {
		e := Event{Kind: EventUserSessionsRevoked, User: c.User, Count: revokedCount, Permanent: c.Permanent}
		if exempt != 0 {
			e.Session = session.ID(c.ExceptId)
		}
		s.events.add(e)
	}
	return nil
}

// exemptSessionSeq returns the sequence number of the user's active session with the given ID, or 0.
func (s *state) exemptSessionSeq(user userSlot, exceptID []byte) uint64 {
	if len(exceptID) == 0 {
		return 0
	}
	slot := s.findSessionServedByNode(s.Origin, session.ID(exceptID))
	if slot == 0 || s.sessions.at(slot).user != user {
		return 0
	}
	return s.sessions.at(slot).seq
}
