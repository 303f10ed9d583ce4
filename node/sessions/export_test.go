package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// RevokeListed revokes the given sessions, as a revocation by filter does after listing them.
func (s *RevocationService) RevokeListed(ctx context.Context, ids []session.ID) (session.RevokeResult, error) {
	operator, err := s.authorizer.AuthorizeWrite(ctx, contract.Call{Operator: true}, contract.ScopeRevoke)
	if err != nil {
		return session.RevokeResult{}, err
	}
	r := s.newBulkRevocation(operator, session.ResponseMeta{})
	err = r.revoke(ctx, ids)
	return r.done, err
}

// RevokeMatching revokes the sessions that match, as the operator.
func (s *RevocationService) RevokeMatching(
	ctx context.Context, match func(session.ID, uint64) bool,
) (session.RevokeResult, error) {
	operator, err := s.authorizer.AuthorizeWrite(ctx, contract.Call{Operator: true}, contract.ScopeRevoke)
	if err != nil {
		return session.RevokeResult{}, err
	}
	return s.revokeSelected(ctx, operator, session.ResponseMeta{}, fsm.Selection{Match: match})
}

// SetYield replaces the pass through the run queue. No request may be in progress.
func (s *CheckService) SetYield(yield func()) { s.responses.turns.yield = yield }

// RegistrationChallenge is what any holder of a key can compute.
var RegistrationChallenge = registrationChallenge

// SetScanSlots replaces the slots of long revocations. No request may be in progress.
func (s *RevocationService) SetScanSlots(slots *fairqueue.Semaphore) { s.scans = slots }
