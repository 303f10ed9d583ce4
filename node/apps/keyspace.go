package apps

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

// OpenKeyspace authenticates a Redis connection by the application key in c.Key and returns its keyspace. name ""
// accepts the application that the key belongs to. CodeUnauthenticated: the key belongs to no application, or to
// another one.
func (s *ApplicationService) OpenKeyspace(
	ctx context.Context, c contract.Call, name string,
) (contract.Keyspace, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, application, err := s.authorizer.AuthenticateApplication(ctx, c)
	if err != nil {
		return nil, err
	}
	if name != "" {
		if folded, err := username.Fold(name); err != nil || folded != application.Name {
			return nil, access.ErrNoApplicationKey()
		}
	}
	if err := s.authorizer.TouchCaller(ctx, p); err != nil {
		return nil, err
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	return s.kv.OpenKeyspace(application, c, core.EncodeAddress(c.Address)), nil
}
