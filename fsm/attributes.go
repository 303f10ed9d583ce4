package fsm

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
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

// initialAttributes returns the blob for a new session: its attributes merged into before, which may be nil.
func (s *state) initialAttributes(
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
	return s.mergeBlob(before, sorted, limit)
}

// mergeByteWork is the work for each stored byte of a merge; see BenchmarkShortCommands.
const mergeByteWork keyspace.Work = 1

// mergeBlob is attrs.Blob.Merge that counts its work. A change of one byte copies the whole blob.
func (s *state) mergeBlob(old attrs.Blob, changes attrs.Changes, limit int) (attrs.Blob, *session.Error) {
	s.effects.work += keyspace.Work(len(old)) * mergeByteWork
	return old.Merge(changes, limit)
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

// loginSetsForbiddenAttributes reports whether a login sets attributes that its policy allows only services to write.
func (s *state) loginSetsForbiddenAttributes(c *fsmpb.CreateSession, l *loginRequest) bool {
	supplied := c.WritesLocal || slices.ContainsFunc(c.Attributes,
		func(a *fsmpb.Attribute) bool { return !isReservedAttribute(a.Name) })
	return supplied && !mayWriteAttributes(l.writer, s.policies.at(l.policy).AttributesWrite)
}

// Attribute is one named value of a session: canonical JSON, or a sealed value.
type Attribute = attrs.Attribute

func (s *state) patchAttributes(c *fsmpb.PatchAttributes, r *fsmpb.Result) *session.Error {
	changes, err := s.checkAttributeChanges(c.Changes)
	if err != nil {
		return withField("attributes", err)
	}
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	slot := presented.slot
	rec := s.sessions.at(slot)
	if !mayWriteAttributes(presented.by.mayActForOthers(), s.policies.at(rec.policy).AttributesWrite) {
		return contract.ErrAttributesForbidden()
	}
	if s.policies.at(rec.policy).Attributes == session.AttributesLocal {
		return errStaleState(OutdatedLocation)
	}
	if c.IfVersion != nil && *c.IfVersion != rec.attributesVersion {
		return contract.ErrVersionMismatch("attributes")
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeAttributes(rec, changes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("attributes", err)
	}
	victims, err := s.planQuotaEviction(s.attributeGrowth(slot, blob))
	if err != nil {
		return err
	}
	if string(blob) != string(old) {
		s.storeAttributesWithNewVersion(slot, blob)
	}
	s.evictAtUserQuota(victims)
	s.recordTouch(slot, false)
	s.setResultFromPresentedKey(presented, r)
	return nil
}

// storeAttributesWithNewVersion stores attributes under a new version, which is unique even for two patches in one
// entry.
func (s *state) storeAttributesWithNewVersion(slot sessionSlot, blob []byte) {
	s.storeAttributes(slot, blob)
	rec := s.sessions.mutable(slot)
	rec.attributesVersion = max(s.index, rec.attributesVersion+1)
}

// storeAttributes replaces a session's attribute blob.
func (s *state) storeAttributes(slot sessionSlot, blob []byte) {
	rec := s.sessions.mutable(slot)
	s.releaseSealKeys(s.arena.Get(rec.attributes))
	s.retainSealKeys(blob)
	s.adjustCharges(rec, -1)
	s.arena.Replace(&rec.attributes, blob)
	s.adjustCharges(rec, 1)
}

// checkUnsealedAttributeChanges is checkAttributeChanges that also rejects sealed (encrypted) values.
func (s *state) checkUnsealedAttributeChanges(
	changes []*fsmpb.AttributeChange,
) (attrs.Changes, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !seal.IsPlaintext(c.Value) }) {
		return nil, session.Invalid("", "a value is sealed")
	}
	return s.checkAttributeChanges(changes)
}

// mergeAttributes is mergeBlob for the attributes of a session, if the memory for the result is available.
func (s *state) mergeAttributes(r *sessionRec, changes attrs.Changes, maxBytes int) (attrs.Blob, *session.Error) {
	old := attrs.Blob(s.arena.Get(r.attributes))
	blob, err := s.mergeBlob(old, changes, maxBytes)
	if err != nil {
		return nil, err
	}
	return blob, s.checkSessionGrowth(r, len(blob)-len(old))
}

func isReservedAttribute(name string) bool {
	return strings.HasPrefix(name, contract.ReservedAttributePrefix)
}

func attributesLocation(local bool) session.AttributesLocation {
	if local {
		return session.AttributesLocal
	}
	return session.AttributesShared
}
