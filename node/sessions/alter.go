package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Alter implements faircom.Service.
func (s *AttributeService) Alter(
	ctx context.Context, c contract.Call, a contract.SessionChange,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	command := &fsmpb.AlterSession{MaxAttributesBytes: attributeQuota(s.limits)}
	if a.IdleTimeout != nil {
		if err := contract.ValidateSessionIdleTimeout(*a.IdleTimeout); err != nil {
			return session.CheckResult{}, err
		}
		command.IdleMs = new(a.IdleTimeout.Milliseconds())
	}
	patch, err := contract.CanonicalPatch(a.Reserved, s.limits)
	if err != nil {
		return session.CheckResult{}, err
	}
	command.Changes = attributeChanges(patch)
	for _, change := range command.Changes {
		change.Name = contract.ReservedAttributePrefix + change.Name
	}
	to, err := s.authorizer.ResolveWriteTarget(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	command.KeyHash = to.KeyHash
	command.Address = to.Address
	command.Caller = to.Caller
	command.Validated = to.Validated
	kind := &fsmpb.Command_AlterSession{AlterSession: command}
	result, index, err := s.responses.turns.submit(ctx, to.KeyHash, &fsmpb.Command{Kind: kind})
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.responses.resultOfWrite(fsm.SessionRecordFromResult(result), s.core.ResponseMetaForWrite(index),
		to.MayReadSealed)
}
