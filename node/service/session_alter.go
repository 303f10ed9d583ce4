package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Alter implements faircom.Service.
func (s *Service) Alter(ctx context.Context, c contract.Call, a contract.SessionChange) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	command := &fsmpb.AlterSession{MaxAttributesBytes: s.attributeQuota()}
	if a.IdleTimeout != nil {
		if err := contract.ValidateSessionIdleTimeout(*a.IdleTimeout); err != nil {
			return session.CheckResult{}, err
		}
		command.IdleMs = ptr(a.IdleTimeout.Milliseconds())
	}
	patch, err := contract.CanonicalPatch(a.Reserved, s.config.Attributes)
	if err != nil {
		return session.CheckResult{}, err
	}
	command.Changes = attributeChanges(patch)
	for _, change := range command.Changes {
		change.Name = contract.ReservedAttributePrefix + change.Name
	}
	to, err := s.resolveWriteTargetSession(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	command.KeyHash, command.Address, command.Caller, command.Validated = to.keyHash, to.address, to.caller, to.validated
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_AlterSession{AlterSession: command}})
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.toCheckResultWithSealedAttributes(fsm.SessionRecordFromResult(result), s.core.ResponseMetaForWrite(index),
		to.openSealed)
}

// encodeReservedAttributes converts reserved attributes to their log form, with the reserved prefix.
func encodeReservedAttributes(a session.Attributes) []*fsmpb.Attribute {
	out := encodeAttributes(a)
	for _, attribute := range out {
		attribute.Name = contract.ReservedAttributePrefix + attribute.Name
	}
	return out
}
