package fsm

import (
	"crypto/sha256"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// findSessionToReplace finds the session that the login replaces. Permanent sessions are API keys that coexist with the
// user's other sessions, so they neither replace nor are replaced.
func (s *state) findSessionToReplace(c *fsmpb.CreateSession, l *loginRequest) {
	if l.replaces == nil {
		return
	}
	l.old, _ = s.resolveSessionKey(*l.replaces, c.Address, c.ReplacesValidated)
	if l.old != 0 && (c.Permanent || s.sessions.at(l.old).isPermanent()) {
		l.old = 0
	}
}

// findSessionToRevoke finds the session that the user chose to revoke with this login.
func (s *state) findSessionToRevoke(c *fsmpb.CreateSession, l *loginRequest) {
	if len(c.RevokeId) == 0 {
		return
	}
	slot := s.findSessionServedByNode(s.Origin, session.ID(c.RevokeId))
	if slot == 0 || slot == l.old {
		return
	}
	rec := s.sessions.at(slot)
	isOutOfReach := l.method&confinedToPolicy != 0 && rec.policy != l.policy
	endsWithParent := l.old != 0 && rec.isDelegated() && s.sessions.parentOf(rec) == l.old
	if rec.user == l.user && !isOutOfReach && !endsWithParent {
		l.revokes = slot
	}
}

// removesSession reports whether the login removes the session regardless of limits.
func (l *loginRequest) removesSession(slot sessionSlot) bool {
	return slot != 0 && (slot == l.old || slot == l.revokes)
}

// inheritAttributes returns the new session's attributes: those of the replaced session, if it is anonymous or the same
// user's, overlaid with the login's. Sealed values are bound to their session, so the node reseals them and sends them
// with the login.
func (s *state) inheritAttributes(c *fsmpb.CreateSession, l *loginRequest, old sessionSlot) ([]byte, *session.Error) {
	rec := s.sessions.at(old)
	if !contract.LoginInheritsAttributesFrom(c.User, string(s.users.name(rec.user))) {
		return l.attributes, nil
	}
	all, first := s.arena.Get(rec.attributes), c.Attributes
	keep := func(_ string, value []byte) bool { return seal.IsPlaintext(value) }
	from, to := s.policies.at(rec.policy), s.policies.at(l.policy)
	switch carries := LoginInheritsAttributes(from.AttributesWrite, to.AttributesWrite); {
	case carries && len(c.CarriedDigest) > 0 && [sha256.Size]byte(c.CarriedDigest) != digestInherited(all):
		return nil, errStaleState(OutdatedCarried) // otherwise an acknowledged patch would be lost
	case !carries || from.Attributes == session.AttributesLocal || to.Attributes == session.AttributesLocal:
		keep = func(name string, value []byte) bool { return seal.IsPlaintext(value) && isReservedAttribute(name) }
	default:
		first = slices.Concat(c.Carried, c.Attributes)
	}
	blob, err := s.initialAttributes(attrs.Blob(all).Filter(keep), first, attrs.SizeLimit(c.MaxAttributesBytes))
	return blob, withField("attributes", err)
}

// LoginInheritsAttributes reports whether a login inherits the attributes of the session that it replaces.
// User-writable attributes must not enter a session whose attributes only services may write.
func LoginInheritsAttributes(from, to session.AttributesWriter) bool {
	return from == session.WriteByService || to == session.WriteByBearer
}

// InheritedAttributesDigest hashes those attributes of a replaced session that the node must copy to the new login
// itself, because Apply cannot encrypt: sealed values, which are bound to their session, and the credentials attribute,
// which the new session may seal. The digest detects concurrent changes to them. Apply copies the latest values of the
// other attributes. all must be sorted by name.
func InheritedAttributesDigest(all []Attribute) [sha256.Size]byte {
	return digestInherited(attrs.Encode(all))
}

func digestInherited(blob attrs.Blob) [sha256.Size]byte {
	return sha256.Sum256(blob.Filter(func(name string, value []byte) bool {
		return !seal.IsPlaintext(value) || name == contract.CredentialsAttribute
	}))
}
