package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// ListPolicies returns all policies sorted by name. It requires ScopeRead.
func (s *Service) ListPolicies(ctx context.Context, c contract.Call) (session.PolicyList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.PolicyList{}, err
	}
	return session.PolicyList{Items: s.fsm.Policies(), ResponseMeta: s.core.ResponseMetaForRead(c, p.point)}, nil
}

// GetPolicy returns a policy. It requires ScopeRead. An unknown name is contract.ErrNoSuchPolicy.
func (s *Service) GetPolicy(ctx context.Context, c contract.Call, name string) (session.PolicyResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidatePolicyName(name); err != nil {
		return session.PolicyResult{}, err
	}
	p, err := s.authorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.PolicyResult{}, err
	}
	return s.currentPolicy(name, s.core.ResponseMetaForRead(c, p.point))
}

func (s *Service) currentPolicy(name string, m session.ResponseMeta) (session.PolicyResult, error) {
	policy, ok := s.fsm.Policy(name)
	if !ok {
		return session.PolicyResult{}, contract.ErrNoSuchPolicy()
	}
	return session.PolicyResult{Policy: policy, ResponseMeta: m}, nil
}

// PutPolicy creates or replaces a policy; nil fields of ch take their defaults. It requires role admin. Errors:
// CodeInvalid, CodeVersionMismatch (ch.IfMatch).
func (s *Service) PutPolicy(
	ctx context.Context,
	c contract.Call,
	name string,
	ch session.PolicyChange,
) (session.PolicyResult, error) {
	policy := contract.DefaultPolicy()
	policy.Name = name
	return s.changePolicy(ctx, c, policy, ch, fsmpb.PutPolicy_MODE_PUT)
}

// CreatePolicy creates a policy with the default values. It requires role admin. Errors: CodeInvalid, CodeExists.
func (s *Service) CreatePolicy(ctx context.Context, c contract.Call, name string) (session.PolicyResult, error) {
	policy := contract.DefaultPolicy()
	policy.Name = name
	return s.changePolicy(ctx, c, policy, session.PolicyChange{}, fsmpb.PutPolicy_MODE_CREATE)
}

// PatchPolicy merges ch into an existing policy; nil fields are left unchanged. It requires role admin. Errors:
// contract.ErrNoSuchPolicy, CodeInvalid, CodeVersionMismatch (ch.IfMatch).
func (s *Service) PatchPolicy(
	ctx context.Context,
	c contract.Call,
	name string,
	ch session.PolicyChange,
) (session.PolicyResult, error) {
	return s.changePolicy(ctx, c, session.Policy{Name: name}, ch, fsmpb.PutPolicy_MODE_MERGE)
}

// changePolicy writes the whole policy or, with MODE_MERGE, only the given fields. The state machine merges them, so
// concurrent changes are not lost.
func (s *Service) changePolicy(
	ctx context.Context,
	c contract.Call,
	base session.Policy,
	ch session.PolicyChange,
	mode fsmpb.PutPolicy_Mode,
) (session.PolicyResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidatePolicyName(base.Name); err != nil {
		return session.PolicyResult{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.PolicyResult{}, err
	}
	if mode == fsmpb.PutPolicy_MODE_MERGE {
		current, err := s.currentPolicy(base.Name, session.ResponseMeta{})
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
	put.ExpectedVersion, put.Caller = ch.IfMatch, p.toCallerProto(contract.ScopeAdmin)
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
	return s.currentPolicy(base.Name, s.core.ResponseMetaForWrite(index))
}

func ptr[T any](v T) *T { return &v }

// DeletePolicy deletes a policy. It requires role admin.
func (s *Service) DeletePolicy(ctx context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidatePolicyName(name); err != nil {
		return session.ResponseMeta{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeletePolicy{DeletePolicy: &fsmpb.DeletePolicy{
		Name: name, Caller: p.toCallerProto(contract.ScopeAdmin),
	}}})
}
