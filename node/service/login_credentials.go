package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// authenticateByPassword authenticates credentials that are valid for this call only. They go through the same
// throttle, queue and audit as a login. Later commands carry the verified user version, which the state machine checks
// again.
func (s *Service) authenticateByPassword(ctx context.Context, c contract.Call) (*principal, error) {
	if c.Operator || !c.Key.IsZero() || c.Subject != nil {
		return nil, session.Invalid("Credentials", "are used in place of a key and cannot be combined with one")
	}
	given, err := c.Credentials.Normalize()
	if err != nil {
		return nil, err
	}
	checked, err := s.checkPassword(
		ctx,
		passwordCheck{user: given.User, password: given.Password, digest: given.Digest, address: c.Address},
	)
	if err != nil {
		return nil, err
	}
	s.refundSuccessfulLoginAttempt(ctx, checked.attempt)
	if given.Digest == nil {
		s.rehashIfNeeded(ctx, given.Password, checked)
	}
	roles := checked.account.Roles
	if checked.account.Name == "" {
		if roles = checked.Roles; len(roles) == 0 {
			roles = []session.Role{session.RoleUser}
		}
	}
	return &principal{
		call: c, point: core.ReadPoint{Index: s.log.AppliedIndex(), TimeMS: s.core.NowMS()},
		record:   fsm.SessionRecord{User: given.User, Roles: roles},
		verified: &fsmpb.VerifiedUser{User: given.User, UserVersion: checked.account.Version, External: checked.External},
	}, nil
}

// Identify returns the caller's user and roles, authenticated by c.Credentials or c.Key. It creates no session. For the
// operator it returns CodeInvalid.
func (s *Service) Identify(ctx context.Context, c contract.Call) (contract.IdentifyResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return contract.IdentifyResult{}, err
	}
	if c.Operator {
		return contract.IdentifyResult{}, session.Invalid("Credentials", "the operator is not a user")
	}
	if err := s.touchCallerUnlessLocalRead(ctx, p); err != nil {
		return contract.IdentifyResult{}, err
	}
	meta := s.core.ResponseMetaForRead(c, p.point)
	return contract.IdentifyResult{User: p.record.User, Roles: slices.Clone(p.record.Roles), ResponseMeta: meta}, nil
}

// isExternalUserWithoutRecord reports whether the caller authenticated by password as the user name, and that user has
// no account in the cluster and therefore no session.
func (s *Service) isExternalUserWithoutRecord(p *principal, name string) bool {
	if p.verified == nil || p.record.User != name {
		return false
	}
	_, known := s.fsm.User(name)
	return !known
}
