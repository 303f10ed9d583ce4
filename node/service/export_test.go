package service

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// RevokeListed revokes the given sessions, as a revocation by filter does after listing them.
func (s *Service) RevokeListed(ctx context.Context, ids []session.ID) (session.RevokeResult, error) {
	return s.revokeByIDs(ctx, &principal{call: contract.Call{Operator: true}}, ids, false, session.ResponseMeta{})
}
