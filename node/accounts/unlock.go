package accounts

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Unlock resets the failed password attempts of a user or of a client address, so that throttled logins are accepted
// again at once. w must name exactly one of the two (otherwise CodeInvalid). It returns the number of counters reset
// and requires contract.ScopeRevoke. A caller who is no admin cannot unlock a privileged user (CodeForbidden), can
// unlock any other once in contract.UnlockInterval (CodeThrottled), and by address resets only the counters that users
// share.
func (s *UserService) Unlock(
	ctx context.Context, c contract.Call, w session.UnlockRequest,
) (session.UnlockResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	reset, err := s.resetAttemptsCommand(w)
	if err != nil {
		return session.UnlockResult{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeRevoke)
	if err != nil {
		return session.UnlockResult{}, err
	}
	reset.Caller = p.Caller(contract.ScopeRevoke)
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: reset}})
	if err != nil {
		return session.UnlockResult{}, err
	}
	return session.UnlockResult{
		Count: int(result.GetCount()), ResponseMeta: s.core.ResponseMetaForWrite(index),
	}, nil
}

func (s *UserService) resetAttemptsCommand(w session.UnlockRequest) (*fsmpb.ResetAttempts, error) {
	if (w.User == "") != w.ClientAddress.IsValid() {
		return nil, session.Invalid("user", "specify either a user or a client_ip")
	}
	if w.User == "" {
		return &fsmpb.ResetAttempts{Address: core.EncodeAddress(w.ClientAddress)}, nil
	}
	name, err := username.Fold(w.User)
	if err != nil {
		return nil, err
	}
	return &fsmpb.ResetAttempts{User: name, UserHash: uint32(s.throttle.HashUser(name))}, nil
}
