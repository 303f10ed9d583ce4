package apps

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// removalPoll is how often a deletion checks whether the application's ended sessions have been removed.
const removalPoll = 100 * time.Millisecond

// DeleteApplication revokes an application's keys, then its sessions, and deletes it. The keys go first so that it
// creates no more sessions. If a later step fails, the error is CodeOutcomeUnknown, and repeating the call continues
// the deletion. It requires role admin.
func (s *ApplicationService) DeleteApplication(
	ctx context.Context, c contract.Call, name string,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.RevokeResult{}, err
	}
	if _, err := s.current(folded); err != nil {
		return session.RevokeResult{}, err
	}
	if err := s.revokeKeys(ctx, p, folded, true); err != nil {
		return session.RevokeResult{}, err
	}
	revoked, err := s.purge(ctx, p, folded)
	if session.CodeOf(err) == session.CodeNotFound { // a concurrent call has deleted it
		return revoked, err
	}
	return revoked, contract.ErrRequestPartlyApplied(err, 1, "the application's keys were revoked")
}

// revokeKeys revokes the permanent or the other sessions of an application's own account.
func (s *ApplicationService) revokeKeys(ctx context.Context, p *access.Principal, name string, permanent bool) error {
	_, err := s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{
		RevokeUserSessions: &fsmpb.RevokeUserSessions{
			User: name, Permanent: permanent, Caller: p.Caller(contract.ScopeAdmin),
		},
	}})
	return err
}

// purge deletes an application whose permanent keys are revoked. It retries until ctx is done, because this node may
// not have applied the last session yet, and sessions that have ended count until they are removed.
func (s *ApplicationService) purge(
	ctx context.Context, p *access.Principal, name string,
) (session.RevokeResult, error) {
	if err := s.revokeKeys(ctx, p, name, false); err != nil {
		return session.RevokeResult{}, err
	}
	remove := &fsmpb.Command{Kind: &fsmpb.Command_DeleteApplication{DeleteApplication: &fsmpb.DeleteApplication{
		Name: name, Caller: p.Caller(contract.ScopeAdmin),
	}}}
	count := 0
	for {
		revoked, err := s.sessions.RevokeApplicationSessions(ctx, p, name)
		if err != nil {
			return session.RevokeResult{}, err
		}
		count += revoked.Count
		meta, err := s.core.Write(ctx, remove)
		if session.CodeOf(err) != session.CodeConflict {
			return session.RevokeResult{Count: count, ResponseMeta: meta}, err
		}
		select {
		case <-time.After(removalPoll):
		case <-ctx.Done():
			return session.RevokeResult{}, session.Errorf(session.CodeUnavailable, "its ended sessions await removal")
		}
	}
}
