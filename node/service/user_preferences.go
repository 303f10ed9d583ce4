package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Preferences implements netx.Service.
func (s *Service) Preferences(ctx context.Context, c session.Call) (session.Preferences, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	t, err := s.resolveTarget(ctx, c)
	if err != nil {
		return session.Preferences{}, err
	}
	meta := s.core.ReadMeta(c, t.principal.point)
	values := plainAttributes(s.fsm.Preferences(t.record.User))
	if t.principal.touchesSession() {
		_, index, err := s.touchTarget(ctx, t, false)
		if err != nil {
			return session.Preferences{}, err
		}
		meta = s.core.WriteMeta(index)
	}
	return session.Preferences{Values: values, Meta: meta}, nil
}

// PatchPreferences implements netx.Service. Only the bearer may call it: a service cannot set a user's preferences.
func (s *Service) PatchPreferences(
	ctx context.Context,
	c session.Call,
	p session.AttributePatch,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = session.Linearizable, ""
	patch, err := p.Canonical(s.config.Attributes)
	if err != nil {
		return session.CheckResult{}, err
	}
	if c.Subject != nil {
		return session.CheckResult{}, session.ErrPresentKeyForbidden()
	}
	t, err := s.resolveTarget(ctx, c) // read first, so that guessed keys cause no writes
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
	return s.renderWithSealed(fsm.RecordFromResult(result), s.core.WriteMeta(index), t.maySeeSealed())
}
