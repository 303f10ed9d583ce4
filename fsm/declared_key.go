package fsm

import (
	"cmp"
	"crypto/sha256"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// DeclaredKeyID returns the session ID of a key that is declared in a configuration. It is equal in all clusters.
func DeclaredKeyID(key session.KeyHash) session.ID {
	digest := sha256.Sum256(append([]byte("declared key ID:"), key[:]...))
	return session.ID(digest[:session.IDBytes])
}

// WasKeyIDDeclared reports whether a DeclareKeys command has added or revoked the session ID since the last restore.
func (m *Machine) WasKeyIDDeclared(id session.ID) bool {
	return withReadLock(m, func(s *state) bool { return s.declaredKeys.Has(id) })
}

func (s *state) declareKeys(c *fsmpb.DeclareKeys) *session.Error {
	role, err := parseRoles("role", []fsmpb.Role{c.Role})
	for _, hash := range c.KeyHashes {
		err = cmp.Or(err, check.KeyHash("key_hashes", hash))
	}
	for _, id := range c.RevokedIds {
		err = cmp.Or(err, check.SessionID("revoked_ids", id))
	}
	if err != nil {
		return err
	}
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	user := s.users.find(c.User)
	switch {
	case !s.users.hasAccount(user):
		return contract.ErrNoSuchUser()
	case len(c.KeyHashes) > 0 && s.users.hasPin(user):
		return errPinnedUser()
	case len(c.KeyHashes) > 0 && s.users.at(user).isDisabled():
		return contract.ErrUserDisabled()
	case len(c.KeyHashes) > 0 && s.users.at(user).roles&role == 0:
		return errMissingRole()
	case !s.declaredKeys.HasRoomFor(len(c.KeyHashes) + len(c.RevokedIds)):
		return reject.ClusterLimit("keys")
	case s.sessions.n+len(c.KeyHashes) > maxSessions:
		return reject.ClusterLimit("sessions")
	}
	for _, id := range c.RevokedIds {
		s.declaredKeys.Add(session.ID(id))
	}
	policy := ""
	if listed := s.users.policiesOf(user); len(listed) > 0 {
		policy = s.policies.at(listed[0]).Name
	}
	for _, hash := range c.KeyHashes {
		id := DeclaredKeyID(session.KeyHash(hash))
		key := &fsmpb.CreateSession{KeyHash: hash, Id: id[:], Policy: policy}
		if !s.declaredKeys.Has(id) && !s.sessions.isKeyOrIDTaken(key) {
			s.createPermanentKey(user, role, key)
		}
		s.declaredKeys.Add(id)
	}
	for _, id := range c.RevokedIds {
		if slot := s.findSessionServedByNode(s.Origin, session.ID(id)); slot != 0 && s.sessions.at(slot).user == user {
			s.removeSession(slot, CauseRevoked)
		}
	}
	return nil
}
