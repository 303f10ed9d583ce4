package accounts

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// CallerService tells a protocol who its caller is, and what the caller may do.
type CallerService struct {
	core       *core.Core
	authorizer *access.Authorizer
}

// Identify returns the caller's user and roles, authenticated by c.Credentials or c.Key. It creates no session. For the
// operator it returns CodeInvalid.
func (s *CallerService) Identify(ctx context.Context, c contract.Call) (contract.IdentifyResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.Authenticate(ctx, c)
	if err != nil {
		return contract.IdentifyResult{}, err
	}
	if c.Operator {
		return contract.IdentifyResult{}, session.Invalid("Credentials", "the operator is not a user")
	}
	if err := s.authorizer.TouchCallerIfUse(ctx, p); err != nil {
		return contract.IdentifyResult{}, err
	}
	meta := s.core.ResponseMetaForRead(c, p.ReadPoint())
	return contract.IdentifyResult{User: p.Session().User, Roles: slices.Clone(p.Session().Roles), ResponseMeta: meta}, nil
}

// Authorize returns the error that a request which needs the scope would get now, or nil. A page calls it before it
// shows a form, so that a user learns of a missing role or an old login before typing.
func (s *CallerService) Authorize(ctx context.Context, c contract.Call, needed contract.Scope) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	_, err := s.authorizer.AuthorizeRead(ctx, c, needed)
	return err
}
