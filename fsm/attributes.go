package fsm

import (
	"bytes"
	"crypto/sha256"
	"iter"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// A session's attributes are one blob: per attribute, in the order of names, a byte with the name's length, three with
// the value's, the name, the value.
const attributeHeader = 4

func appendAttribute(blob []byte, name string, value []byte) []byte {
	n := len(value)
	blob = append(blob, byte(len(name)), byte(n), byte(n>>8), byte(n>>16))
	blob = append(blob, name...)
	return append(blob, value...)
}

// cutAttribute returns the first attribute of a blob that is not empty, and the rest. The slices share the blob's
// memory.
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

// attributeQuota is the most bytes that attributes may have after a command. Each node says how it is set.
func attributeQuota(bytes uint32) int {
	if bytes == 0 {
		return session.DefaultAttributesBytes
	}
	return int(min(bytes, session.MaxAttributesBytes))
}

// checkChanges orders changes by name and judges each by itself.
func (s *state) checkChanges(changes []*fsmpb.AttributeChange) ([]*fsmpb.AttributeChange, *session.Error) {
	if len(changes) > session.MaxAttributes {
		return nil, session.ErrTooManyAttributes()
	}
	byName := func(a, b *fsmpb.AttributeChange) int { return strings.Compare(a.Name, b.Name) }
	if !slices.IsSortedFunc(changes, byName) {
		changes = slices.Clone(changes)
		slices.SortFunc(changes, byName)
	}
	for i, c := range changes {
		switch {
		case c.Name == "" || i > 0 && c.Name == changes[i-1].Name || c.Delete && len(c.Value) > 0:
			return nil, errMalformed()
		case len(c.Name) > session.MaxAttributeNameBytes || len(c.Value) > session.MaxAttributeBytes:
			return nil, errLimit("")
		}
	}
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !s.mayStore(c.Value) }) {
		return nil, errSealKeyGone("sealed_attributes")
	}
	return changes, nil
}

// mergeAttributes returns the blob that changes, in the order of names, make of another one. It refuses to let names
// and values grow beyond most bytes. Where they have more already, because a node with a higher limit took them, they
// may stay.
func mergeAttributes(blob []byte, changes []*fsmpb.AttributeChange, most int) (out []byte, err *session.Error) {
	count, total := 0, 0
	most = max(most, attributeBytes(blob))
	add := func(name string, value []byte) {
		if count, total = count+1, total+len(name)+len(value); count <= session.MaxAttributes && total <= most {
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
	if count > session.MaxAttributes || total > most {
		return nil, session.ErrAttributesFull(most)
	}
	return out, nil
}

// attributeBytes is how many bytes the names and values of a blob have.
func attributeBytes(blob []byte) (n int) {
	for name, value := range eachAttribute(blob) {
		n += len(name) + len(value)
	}
	return n
}

// firstAttributes returns the blob of a new session's attributes, laid over those of a session before it, if any.
func (s *state) firstAttributes(before []byte, attributes []*fsmpb.Attribute, most int) ([]byte, *session.Error) {
	if len(attributes) == 0 {
		return before, nil
	}
	changes := make([]*fsmpb.AttributeChange, len(attributes))
	for i, a := range attributes {
		changes[i] = &fsmpb.AttributeChange{Name: a.Name, Value: a.Value}
	}
	changes, err := s.checkChanges(changes)
	if err != nil {
		return nil, err
	}
	return mergeAttributes(before, changes, most)
}

// attributesOf copies a blob out.
func attributesOf(blob []byte) (out []Attribute) {
	for name, value := range eachAttribute(bytes.Clone(blob)) {
		out = append(out, Attribute{Name: string(name), Value: value})
	}
	return out
}

func encodeAttributes(list []Attribute) (out []*fsmpb.Attribute) {
	for _, a := range list {
		out = append(out, &fsmpb.Attribute{Name: a.Name, Value: a.Value})
	}
	return out
}

// mayWriteAttributes is the rule of a policy's attributes_write. Services and admins always may.
func mayWriteAttributes(mayActForOthers bool, w session.AttributesWriter) bool {
	return mayActForOthers || w == session.WriteByBearer
}

// MayWriteAttributes reports whether a caller with these roles may write the session's attributes. A node asks for
// those in its own memory; apply decides about all others.
func (r Record) MayWriteAttributes(roles []session.Role) bool {
	return mayWriteAttributes(
		slices.Contains(roles, session.RoleService) || slices.Contains(roles, session.RoleAdmin),
		r.AttributesWrite,
	)
}

// CarriesAttributes reports whether a log-in takes along the attributes of the session that it replaces. What a user
// could write itself must not get into a session whose attributes are the service's word.
func CarriesAttributes(from, to session.AttributesWriter) bool {
	return from == session.WriteByService || to == session.WriteByBearer
}

// refusesAttributes reports whether a log-in brings attributes of its own that its policy leaves to services.
func (s *state) refusesAttributes(c *fsmpb.CreateSession, l *login) bool {
	own := c.WritesLocal || slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !isReserved(a.Name) })
	return own && !mayWriteAttributes(l.writer, s.policies.byIndex[l.policy].AttributesWrite)
}

// CarriedDigest is that of a session's attributes, in the order of their names, which a log-in in its place gets from
// its node and not from apply: those that are sealed, which open in their own session only, and the credentials, which
// the new session may keep sealed. As long as it stays the same the session may be patched while the log-in is under
// way, and apply takes the rest along as it is then.
func CarriedDigest(all []Attribute) [sha256.Size]byte {
	var blob []byte
	for _, a := range all {
		blob = appendAttribute(blob, a.Name, a.Value)
	}
	return digestOfCarried(blob)
}

func digestOfCarried(blob []byte) [sha256.Size]byte {
	return sha256.Sum256(filterAttributes(blob, func(name string, value []byte) bool {
		return !inTheOpen(value) || name == session.CredentialsAttribute
	}))
}
