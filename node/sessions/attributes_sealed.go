package sessions

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// SealAttributes is PatchAttributes for values that are stored encrypted and returned only to the session's bearer and
// to services. The last patch that names an attribute decides whether it is sealed. Errors: CodeConflict (the cluster
// has no seal key), CodeInvalid (the policy keeps attributes node-local).
func (s *AttributeService) SealAttributes(
	ctx context.Context, c contract.Call, p session.AttributePatch, ifMatch *uint64,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	patch, err := contract.CanonicalPatch(p, s.limits)
	if err != nil {
		return session.CheckResult{}, contract.AsSealedAttributeError(err)
	}
	id, err := s.targetSessionID(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	command := &fsmpb.PatchAttributes{IfVersion: ifMatch, Changes: attributeChanges(patch)}
	values := maps.Clone(session.Attributes(patch))
	maps.DeleteFunc(values, func(_ string, value json.RawMessage) bool { return contract.IsDeletion(value) })
	if err := s.limits.CheckSealedValueSizes(values); err != nil {
		return session.CheckResult{}, err
	}
	sealed, err := s.sealing.SealAttributes(id, values)
	if err != nil {
		return session.CheckResult{}, err
	}
	for _, change := range command.Changes {
		if i := slices.IndexFunc(sealed, func(a *fsmpb.Attribute) bool { return a.Name == change.Name }); i >= 0 {
			change.Value = sealed[i].Value
		}
	}
	checked, err := s.submitPatch(ctx, c, command)
	if errors.Is(err, errWrongStorage) {
		return session.CheckResult{}, errCannotSealNodeLocalAttributes()
	}
	return checked, err
}

// targetSessionID returns the id of the session that the call acts on; encrypted attributes are bound to that id. A key
// unknown to this node may just have been issued on another one. If it was instead superseded by a rotation, the call
// counts as reuse of a stolen key.
func (s *AttributeService) targetSessionID(ctx context.Context, c contract.Call) (session.ID, error) {
	key := c.Key
	if c.Subject != nil {
		key = c.Subject.Key
	}
	if record, ok := s.keys.Session(key); ok {
		return record.ID, nil
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.ID{}, err
	}
	return t.Session().ID, nil
}

func errCannotSealNodeLocalAttributes() error {
	return session.Invalid(
		"sealed_attributes",
		"the policy keeps attributes in node memory (attributes: local), so they cannot be sealed",
	)
}
