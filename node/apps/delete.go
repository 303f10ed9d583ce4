package apps

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/sessions"
	"github.com/hydrastore/hydrastore/session"
)

// maxDeleteAttempts bounds the retries for an application that keeps creating sessions while it is being deleted.
const maxDeleteAttempts = 5

// DeleteApplication revokes an application's keys, then its sessions, and deletes it. The keys go first so that it
// creates no more sessions. If a later step fails, repeating the call completes the deletion. It requires role admin.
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
	for _, permanent := range []bool{true, false} {
		if _, err := s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{
			RevokeUserSessions: &fsmpb.RevokeUserSessions{
				User: folded, Permanent: permanent, Caller: p.Caller(contract.ScopeAdmin),
			},
		}}); err != nil {
			return session.RevokeResult{}, err
		}
	}
	return s.purge(ctx, p, folded)
}

// purge revokes an application's sessions and deletes it. It retries because a write that was in flight when the keys
// were revoked may add a session after the listing.
func (s *ApplicationService) purge(
	ctx context.Context, p *access.Principal, name string,
) (revoked session.RevokeResult, err error) {
	remove := &fsmpb.Command{Kind: &fsmpb.Command_DeleteApplication{DeleteApplication: &fsmpb.DeleteApplication{
		Name: name, Caller: p.Caller(contract.ScopeAdmin),
	}}}
	for range maxDeleteAttempts {
		part, err := s.sessions.RevokeApplicationSessions(ctx, p, name)
		if err != nil {
			return session.RevokeResult{}, sessions.ErrPartlyRevoked(err, revoked.Count)
		}
		revoked.Count += part.Count
		if revoked.ResponseMeta, err = s.core.Write(ctx, remove); session.CodeOf(err) != session.CodeConflict {
			return revoked, err
		}
	}
	return session.RevokeResult{}, sessions.ErrPartlyRevoked(errApplicationBusy(), revoked.Count)
}

// errApplicationBusy rejects deleting an application that keeps creating sessions.
func errApplicationBusy() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "application", RetryAfter: time.Second,
		Message: "the application is still creating sessions; stop it and try again"}
}
