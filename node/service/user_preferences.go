package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Preferences implements netx.Service.
func (s *Service) Preferences(ctx context.Context, c contract.Call) (contract.Preferences, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return contract.Preferences{}, err
	}
	meta := s.core.ResponseMetaForRead(c, t.principal.point)
	values := plainAttributes(s.fsm.Preferences(t.record.User))
	if t.principal.callCountsAsSessionUse() {
		_, index, err := s.touchTargetSession(ctx, t, false)
		if err != nil {
			return contract.Preferences{}, err
		}
		meta = s.core.ResponseMetaForWrite(index)
	}
	return contract.Preferences{Values: values, ResponseMeta: meta}, nil
}

// PatchPreferences implements netx.Service. Only the holder of the session may call it: a service cannot set a user's
// preferences.
func (s *Service) PatchPreferences(
	ctx context.Context,
	c contract.Call,
	p session.AttributePatch,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	patch, err := contract.CanonicalPatch(p, s.config.Attributes)
	if err != nil {
		return session.CheckResult{}, err
	}
	if c.Subject != nil {
		return session.CheckResult{}, errCheckOtherKeyForbidden()
	}
	t, err := s.resolveTargetSession(ctx, c) // read first, so that guessed keys cause no writes
	if err != nil {
		return session.CheckResult{}, err
	}
	hash := c.Key.Hash()
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_PatchPreferences{PatchPreferences: &fsmpb.PatchPreferences{
			KeyHash: hash[:], Address: addressBytes(c.Address), Changes: attributeChanges(patch), Validated: true,
			MaxAttributesBytes: s.attributeQuota(),
		}}},
	)
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.toCheckResultWithSealedAttributes(fsm.SessionRecordFromResult(result), s.core.ResponseMetaForWrite(index),
		t.mayReadSealedAttributes())
}
