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

// checkAttributeChanges validates and sorts changes. The caller sets the field of the error.
func (s *state) checkAttributeChanges(changes []*fsmpb.AttributeChange) (attrs.Changes, *session.Error) {
	sorted, err := attrs.ParseChanges(changes)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(sorted, func(c *fsmpb.AttributeChange) bool { return !s.seals.Accepts(c.Value) }) {
		return nil, errSealKeyGone("sealed_attributes")
	}
	return sorted, nil
}

// retainSealKeys counts a use of the key of each sealed value in a blob.
func (s *state) retainSealKeys(blob attrs.Blob) {
	for _, value := range blob.All() {
		s.seals.Retain(value)
	}
}

// releaseSealKeys undoes retainSealKeys.
func (s *state) releaseSealKeys(blob attrs.Blob) {
	for _, value := range blob.All() {
		s.seals.Release(value)
	}
}

// buildInitialAttributeBlob returns the blob for a new session: its attributes merged into before, which may be nil.
func (s *state) buildInitialAttributeBlob(
	before attrs.Blob, attributes []*fsmpb.Attribute, limit int,
) (attrs.Blob, *session.Error) {
	if len(attributes) == 0 {
		return before, nil
	}
	changes := make([]*fsmpb.AttributeChange, len(attributes))
	for i, a := range attributes {
		changes[i] = &fsmpb.AttributeChange{Name: a.Name, Value: a.Value}
	}
	sorted, err := s.checkAttributeChanges(changes)
	if err != nil {
		return nil, err
	}
	return before.Merge(sorted, limit)
}

func encodeAttributes(list []Attribute) (out []*fsmpb.Attribute) {
	for _, a := range list {
		out = append(out, &fsmpb.Attribute{Name: a.Name, Value: a.Value})
	}
	return out
}

// mayWriteAttributes implements a policy's attributes_write. Services and admins may always write.
func mayWriteAttributes(mayActForOthers bool, w session.AttributesWriter) bool {
	return mayActForOthers || w == session.WriteByBearer
}

// MayWriteAttributes reports whether a caller with these roles may write the session's attributes. Nodes call it for
// node-local attributes; Apply checks all others.
func (r SessionRecord) MayWriteAttributes(roles []session.Role) bool {
	return mayWriteAttributes(
		slices.Contains(roles, session.RoleService) || slices.Contains(roles, session.RoleAdmin),
		r.AttributesWrite,
	)
}

// LoginInheritsAttributes reports whether a login inherits the attributes of the session that it replaces.
// User-writable attributes must not enter a session whose attributes only services may write.
func LoginInheritsAttributes(from, to session.AttributesWriter) bool {
	return from == session.WriteByService || to == session.WriteByBearer
}

// loginSetsForbiddenAttributes reports whether a login sets attributes that its policy allows only services to write.
func (s *state) loginSetsForbiddenAttributes(c *fsmpb.CreateSession, l *loginRequest) bool {
	supplied := c.WritesLocal || slices.ContainsFunc(c.Attributes,
		func(a *fsmpb.Attribute) bool { return !isReservedAttribute(a.Name) })
	return supplied && !mayWriteAttributes(l.writer, s.policies.at(l.policy).AttributesWrite)
}

// InheritedAttributesDigest hashes those attributes of a replaced session that the node must copy to the new login
// itself, because Apply cannot encrypt: sealed values, which are bound to their session, and the credentials attribute,
// which the new session may seal. The digest detects concurrent changes to them. Apply copies the latest values of the
// other attributes. all must be sorted by name.
func InheritedAttributesDigest(all []Attribute) [sha256.Size]byte {
	return digestInheritedAttributeBlob(attrs.Encode(all))
}

func digestInheritedAttributeBlob(blob attrs.Blob) [sha256.Size]byte {
	return sha256.Sum256(blob.Filter(func(name string, value []byte) bool {
		return !seal.IsPlaintext(value) || name == contract.CredentialsAttribute
	}))
}
