package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Preferences implements netx.Service.
func (s *AttributeService) Preferences(ctx context.Context, c contract.Call) (contract.Preferences, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return contract.Preferences{}, err
	}
	values := plainAttributes(s.fsm.Preferences(t.Session().User))
	meta := s.core.ResponseMetaForRead(c, t.Caller().ReadPoint())
	if t.Caller().CountsAsUse() {
		_, index, err := s.authorizer.Touch(ctx, t, false)
		if err != nil {
			return contract.Preferences{}, err
		}
		meta = s.core.ResponseMetaForState(index)
	}
	return contract.Preferences{Values: values, ResponseMeta: meta}, nil
}

// PatchPreferences implements netx.Service. Only the holder of the session may call it: a service cannot set a user's
// preferences.
func (s *AttributeService) PatchPreferences(
	ctx context.Context, c contract.Call, p session.AttributePatch,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	patch, err := contract.CanonicalPatch(p, s.limits)
	if err != nil {
		return session.CheckResult{}, err
	}
	if c.Subject != nil {
		return session.CheckResult{}, access.ErrOtherKeyForbidden()
	}
	t, err := s.authorizer.ResolveTarget(ctx, c) // read first, so that guessed keys cause no writes
	if err != nil {
		return session.CheckResult{}, err
	}
	hash := c.Key.Hash()
	result, index, err := s.responses.turns.submit(
		ctx, hash[:],
		&fsmpb.Command{Kind: &fsmpb.Command_PatchPreferences{PatchPreferences: &fsmpb.PatchPreferences{
			KeyHash: hash[:], Address: core.EncodeAddress(c.Address), Changes: attributeChanges(patch), Validated: true,
			MaxAttributesBytes: attributeQuota(s.limits),
		}}},
	)
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.responses.resultOfWrite(fsm.SessionRecordFromResult(result), s.core.ResponseMetaForWrite(index),
		t.MayReadSealed())
}
