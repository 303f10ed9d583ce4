package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// authenticateByPassword finds out who asks by credentials that are good for this call alone. They pass what log-ins
// pass: throttle, queue, audit. Commands that follow carry the version of the user that was verified against, and apply
// judges it again.
func (s *Service) authenticateByPassword(ctx context.Context, c session.Call) (*principal, error) {
	if c.Operator || !c.Key.IsZero() || c.Subject != nil {
		return nil, session.Invalid("Credentials", "stand in place of a key, and present no other")
	}
	given, err := c.Credentials.Normal()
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
	s.passwordWasRight(ctx, checked.attempt)
	if given.Digest == nil {
		s.rehashIfNeeded(ctx, given.Password, checked)
	}
	roles := checked.account.Roles
	if checked.account.Name == "" {
		roles = []session.Role{session.RoleUser}
	}
	return &principal{
		call: c, point: core.ReadPoint{Index: s.log.Applied(), TimeMS: s.core.NowMS()},
		record:   fsm.Record{User: given.User, Roles: roles},
		verified: &fsmpb.VerifiedUser{User: given.User, UserVersion: checked.account.Version, External: checked.Outside},
	}, nil
}

// Identify implements session.Proofs.
func (s *Service) Identify(ctx context.Context, c session.Call) (session.Identified, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return session.Identified{}, err
	}
	if c.Operator {
		return session.Identified{}, session.Invalid("Credentials", "the operator is no user")
	}
	if err := s.useUnlessLocal(ctx, p); err != nil {
		return session.Identified{}, err
	}
	meta := s.core.ReadMeta(c, p.point)
	return session.Identified{User: p.record.User, Roles: slices.Clone(p.record.Roles), Meta: meta}, nil
}

// unrecorded tells whether the caller has proved by a password to be a user of whom the cluster has no record, and so
// no session.
func (s *Service) unrecorded(p *principal, name string) bool {
	if p.verified == nil || p.record.User != name {
		return false
	}
	_, known := s.fsm.User(name)
	return !known
}
