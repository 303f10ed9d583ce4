package admin

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// PolicyService manages policies and the cluster's session limits.
type PolicyService struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	authorizer *access.Authorizer
}

// ListPolicies returns all policies sorted by name. It requires ScopeRead.
func (s *PolicyService) ListPolicies(ctx context.Context, c contract.Call) (session.PolicyList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.PolicyList{}, err
	}
	return session.PolicyList{Items: s.fsm.Policies(), ResponseMeta: s.core.ResponseMetaForRead(c, p.ReadPoint())}, nil
}

// GetPolicy returns a policy. It requires ScopeRead. An unknown name is contract.ErrNoSuchPolicy.
func (s *PolicyService) GetPolicy(ctx context.Context, c contract.Call, name string) (session.PolicyResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidatePolicyName(name); err != nil {
		return session.PolicyResult{}, err
	}
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.PolicyResult{}, err
	}
	result, err := s.currentPolicy(name)
	result.ResponseMeta = s.core.ResponseMetaForRead(c, p.ReadPoint())
	return result, err
}

func (s *PolicyService) currentPolicy(name string) (session.PolicyResult, error) {
	policy, ok := s.fsm.Policy(name)
	if !ok {
		return session.PolicyResult{}, contract.ErrNoSuchPolicy()
	}
	return session.PolicyResult{Policy: policy}, nil
}

// PutPolicy creates or replaces a policy; nil fields of ch take their defaults. It requires role admin. Errors:
// CodeInvalid, CodeVersionMismatch (ch.IfMatch).
func (s *PolicyService) PutPolicy(
	ctx context.Context, c contract.Call, name string, ch session.PolicyChange,
) (session.PolicyResult, error) {
	return s.changePolicy(ctx, c, contract.NewPolicy(name), ch, fsmpb.PutPolicy_MODE_PUT)
}

// CreatePolicy creates a policy with the default values. It requires role admin. Errors: CodeInvalid, CodeExists.
func (s *PolicyService) CreatePolicy(ctx context.Context, c contract.Call, name string) (session.PolicyResult, error) {
	return s.changePolicy(ctx, c, contract.NewPolicy(name), session.PolicyChange{}, fsmpb.PutPolicy_MODE_CREATE)
}

// PatchPolicy merges ch into an existing policy; nil fields are left unchanged. It requires role admin. Errors:
// contract.ErrNoSuchPolicy, CodeInvalid, CodeVersionMismatch (ch.IfMatch).
func (s *PolicyService) PatchPolicy(
	ctx context.Context, c contract.Call, name string, ch session.PolicyChange,
) (session.PolicyResult, error) {
	return s.changePolicy(ctx, c, session.Policy{Name: name}, ch, fsmpb.PutPolicy_MODE_MERGE)
}

// changePolicy writes the whole policy or, with MODE_MERGE, only the given fields. The state machine merges them, so
// concurrent changes are not lost.
func (s *PolicyService) changePolicy(
	ctx context.Context, c contract.Call, base session.Policy, ch session.PolicyChange, mode fsmpb.PutPolicy_Mode,
) (session.PolicyResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidatePolicyName(base.Name); err != nil {
		return session.PolicyResult{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.PolicyResult{}, err
	}
	if mode == fsmpb.PutPolicy_MODE_MERGE {
		current, err := s.currentPolicy(base.Name)
		if err != nil {
			return session.PolicyResult{}, err
		}
		base = current.Policy
	}
	whole := contract.ApplyPolicyChange(ch, base)
	if err := contract.ValidatePolicy(whole); err != nil {
		return session.PolicyResult{}, err
	}
	var put *fsmpb.PutPolicy
	if mode == fsmpb.PutPolicy_MODE_MERGE {
		put = fsm.PatchPolicyCommand(base.Name, ch)
	} else {
		put = fsm.ReplacePolicyCommand(whole)
		put.Mode = mode
	}
	put.ExpectedVersion, put.Caller = ch.IfMatch, p.Caller(contract.ScopeAdmin)
	if err := s.core.FlushTouches(ctx); err != nil { // a shorter timeout counts from the recorded uses
		return session.PolicyResult{}, err
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: put}})
	if err != nil {
		return session.PolicyResult{}, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return session.PolicyResult{}, contract.ErrOutcomeUnknown() // committed, but the resulting state is unknown
	}
	result, err := s.currentPolicy(base.Name)
	result.ResponseMeta = s.core.ResponseMetaForState(index)
	return result, err
}

// DeletePolicy deletes a policy. It requires role admin.
func (s *PolicyService) DeletePolicy(ctx context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidatePolicyName(name); err != nil {
		return session.ResponseMeta{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeletePolicy{DeletePolicy: &fsmpb.DeletePolicy{
		Name: name, Caller: p.Caller(contract.ScopeAdmin),
	}}})
}

// PreviewPolicy returns the effect that PatchPolicy would have on existing sessions, and changes nothing. Its role and
// errors are those of PatchPolicy.
func (s *PolicyService) PreviewPolicy(
	ctx context.Context, c contract.Call, name string, ch session.PolicyChange,
) (session.PolicyPreview, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	preview, err := s.GetPolicy(ctx, c, name)
	if err != nil {
		return session.PolicyPreview{}, err
	}
	if ch.IfMatch != nil && *ch.IfMatch != preview.Version {
		return session.PolicyPreview{}, contract.ErrVersionMismatch("policy")
	}
	preview.Policy = contract.ApplyPolicyChange(ch, preview.Policy)
	if err := contract.ValidatePolicy(preview.Policy); err != nil {
		return session.PolicyPreview{}, err
	}
	if err := s.core.FlushTouches(ctx); err != nil { // as the change would
		return session.PolicyPreview{}, err
	}
	done, err := s.core.AcquireQuerySlot(ctx, c)
	if err != nil {
		return session.PolicyPreview{}, err
	}
	defer done()
	effect, err := s.fsm.PreviewPolicy(preview.Policy, s.core.NowMS(), func() bool { return ctx.Err() == nil })
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return session.PolicyPreview{}, contract.AsError("preview policy", err)
	}
	return session.PolicyPreview{
		Policy: preview, Sessions: effect.Sessions, EndNow: effect.EndNow, EndSooner: effect.EndSooner,
	}, nil
}
