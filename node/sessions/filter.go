package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// authenticateWithFilter canonicalizes the filter, authenticates the caller, and limits the filter to the policy of a
// confined key.
func authenticateWithFilter(
	ctx context.Context, authorizer *access.Authorizer, c contract.Call, f *session.Filter,
) (*access.Principal, error) {
	var err error
	if f.User != "" {
		if f.User, err = username.FoldOwner(f.User); err != nil {
			return nil, err
		}
	}
	if f.UserPrefix != "" {
		if f.UserPrefix, err = username.FoldPrefix(f.UserPrefix); err != nil {
			return nil, err
		}
	}
	if f.Application != "" {
		if f.Application, err = username.Fold(f.Application); err != nil {
			return nil, err
		}
	}
	f.ClientAddress = f.ClientAddress.Unmap().WithZone("")
	if f.IdleLongerThan < 0 {
		return nil, session.Invalid("idle_longer_than", "must not be negative")
	}
	p, err := authorizer.Authenticate(ctx, c)
	if err == nil && p.Session().Confined {
		if f.Policy != "" && f.Policy != p.Session().Policy {
			return nil, contract.ErrServicePolicyForbidden(f.Policy)
		}
		f.Policy = p.Session().Policy
	}
	return p, err
}
