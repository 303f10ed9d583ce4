package fsm

import (
	"bytes"
	"crypto/sha256"
	"iter"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A session's attributes are one blob, sorted by name. Each attribute is a 1-byte name length, a 3-byte value length,
// the name and the value.
const attributeHeader = 4

func appendAttribute(blob []byte, name string, value []byte) []byte {
	n := len(value)
	blob = append(blob, byte(len(name)), byte(n), byte(n>>8), byte(n>>16))
	blob = append(blob, name...)
	return append(blob, value...)
}

// cutAttribute splits a non-empty blob into its first attribute and the rest. The slices alias the blob.
func cutAttribute(blob []byte) (name, value, rest []byte) {
	n, v := int(blob[0]), int(blob[1])|int(blob[2])<<8|int(blob[3])<<16
	at := attributeHeader + n
	return blob[attributeHeader:at:at], blob[at : at+v : at+v], blob[at+v:]
}

// eachAttribute iterates over the names and values of a blob. They alias it.
func eachAttribute(blob []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for rest := blob; len(rest) > 0; {
			var name, value []byte
			if name, value, rest = cutAttribute(rest); !yield(name, value) {
				return
			}
		}
	}
}

// filterAttributes returns a new blob with the attributes that keep accepts.
func filterAttributes(blob []byte, keep func(name string, value []byte) bool) (out []byte) {
	for name, value := range eachAttribute(blob) {
		if keep(string(name), value) {
			out = appendAttribute(out, string(name), value)
		}
	}
	return out
}

// attributeSizeLimit returns the effective attribute size limit, given the limit that the proposing node put in the
// command. 0 means the default.
func attributeSizeLimit(bytes uint32) int {
	if bytes == 0 {
		return contract.DefaultAttributesBytes
	}
	return int(min(bytes, contract.MaxAttributesBytes))
}

// checkAttributeChanges sorts changes by name and validates each one.
func (s *state) checkAttributeChanges(changes []*fsmpb.AttributeChange) ([]*fsmpb.AttributeChange, *session.Error) {
	if len(changes) > session.MaxAttributes {
		return nil, contract.ErrTooManyAttributes()
	}
	byName := func(a, b *fsmpb.AttributeChange) int { return strings.Compare(a.Name, b.Name) }
	if !slices.IsSortedFunc(changes, byName) {
		changes = slices.Clone(changes)
		slices.SortFunc(changes, byName)
	}
	for i, c := range changes {
		switch {
		case c.Name == "" || i > 0 && c.Name == changes[i-1].Name || c.Delete && len(c.Value) > 0:
			return nil, errMalformedCommand()
		case len(c.Name) > session.MaxAttributeNameBytes || len(c.Value) > contract.MaxAttributeBytes:
			return nil, errClusterLimit("")
		}
	}
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !s.isUnsealedOrHasKnownKey(c.Value) }) {
		return nil, errSealKeyGone("sealed_attributes")
	}
	return changes, nil
}

// mergeAttributes applies sorted changes to a blob. It rejects growth of names and values beyond limit bytes. A blob
// that is already larger, written by a node with a higher limit, may keep its size.
func mergeAttributes(blob []byte, changes []*fsmpb.AttributeChange, limit int) (out []byte, err *session.Error) {
	count, total := 0, 0
	limit = max(limit, attributeBytes(blob))
	add := func(name string, value []byte) {
		if count, total = count+1, total+len(name)+len(value); count <= session.MaxAttributes && total <= limit {
			out = appendAttribute(out, name, value)
		}
	}
	for len(blob) > 0 || len(changes) > 0 {
		if len(blob) > 0 {
			name, value, rest := cutAttribute(blob)
			if len(changes) == 0 || string(name) < changes[0].Name {
				add(string(name), value)
				blob = rest
				continue
			}
			if string(name) == changes[0].Name {
				blob = rest
			}
		}
		if !changes[0].Delete {
			add(changes[0].Name, changes[0].Value)
		}
		changes = changes[1:]
	}
	if count > session.MaxAttributes || total > limit {
		return nil, contract.ErrAttributeQuotaExceeded(limit)
	}
	return out, nil
}

// attributeBytes returns the total size of a blob's names and values.
func attributeBytes(blob []byte) (n int) {
	for name, value := range eachAttribute(blob) {
		n += len(name) + len(value)
	}
	return n
}

// buildInitialAttributeBlob returns the blob for a new session: its attributes merged into before, which may be nil.
func (s *state) buildInitialAttributeBlob(
	before []byte, attributes []*fsmpb.Attribute, limit int,
) ([]byte, *session.Error) {
	if len(attributes) == 0 {
		return before, nil
	}
	changes := make([]*fsmpb.AttributeChange, len(attributes))
	for i, a := range attributes {
		changes[i] = &fsmpb.AttributeChange{Name: a.Name, Value: a.Value}
	}
	changes, err := s.checkAttributeChanges(changes)
	if err != nil {
		return nil, err
	}
	return mergeAttributes(before, changes, limit)
}

// decodeAttributes decodes a copy of a blob.
func decodeAttributes(blob []byte) (out []Attribute) {
	for name, value := range eachAttribute(bytes.Clone(blob)) {
		out = append(out, Attribute{Name: string(name), Value: value})
	}
	return out
}

// attributeBlobToProto converts a blob for a stored record. The values alias the blob.
func attributeBlobToProto(blob []byte) (out []*fsmpb.Attribute) {
	for name, value := range eachAttribute(blob) {
		out = append(out, &fsmpb.Attribute{Name: string(name), Value: value})
	}
	return out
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
	return supplied && !mayWriteAttributes(l.writer, s.policies.byIndex[l.policy].AttributesWrite)
}

// InheritedAttributesDigest hashes those attributes of a replaced session that the node must copy to the new login
// itself, because Apply cannot encrypt: sealed values, which are bound to their session, and the credentials attribute,
// which the new session may seal. The digest detects concurrent changes to them. Apply copies the latest values of the
// other attributes. all must be sorted by name.
func InheritedAttributesDigest(all []Attribute) [sha256.Size]byte {
	var blob []byte
	for _, a := range all {
		blob = appendAttribute(blob, a.Name, a.Value)
	}
	return digestInheritedAttributeBlob(blob)
}

func digestInheritedAttributeBlob(blob []byte) [sha256.Size]byte {
	return sha256.Sum256(filterAttributes(blob, func(name string, value []byte) bool {
		return !isUnsealed(value) || name == contract.CredentialsAttribute
	}))
}
