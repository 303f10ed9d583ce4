package idp

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const (
	// revalidationBatch is how many sessions are revalidated at once.
	revalidationBatch = 32
	// pollInterval is the time between two looks at the node's own state while no session is due.
	pollInterval = time.Second
	// maxRetryDelay is the longest time between two attempts to revalidate a session while its provider fails.
	maxRetryDelay = time.Minute
	// maxRecordAttempts bounds the attempts to record a result. The provider may have replaced the refresh token, so a
	// lost result can end the session.
	maxRecordAttempts = 3
)

// Service is the part of the session service that revalidation uses.
type Service interface {
	ClaimDueSessions(ctx context.Context, limit int) ([]contract.ProviderSession, error)
	RecordRevalidation(context.Context, contract.Revalidation) (time.Time, error)
}

// Run discovers the providers, and revalidates sessions until ctx is done. It finishes a batch that it has begun, so
// the service must accept writes until Run returns.
func (ps *Providers) Run(ctx context.Context, service Service) {
	var discoveries sync.WaitGroup
	for _, p := range ps.all {
		discoveries.Go(func() {
			if _, err := p.cachedMetadata(); err != nil && ctx.Err() == nil {
				p.warn("an identity provider is unavailable; it is tried again when it is needed", err)
			}
		})
	}
	discoveries.Wait()
	for ctx.Err() == nil {
		if ps.RevalidateDue(ctx, service) < revalidationBatch {
			select {
			case <-ctx.Done():
			case <-time.After(pollInterval):
			}
		}
	}
	for _, p := range ps.all {
		p.uncached.CloseIdleConnections()
	}
}

// RevalidateDue revalidates one batch of the sessions that are due, unless another node is responsible for them. It
// returns how many results it has recorded.
func (ps *Providers) RevalidateDue(ctx context.Context, service Service) int {
	due, err := service.ClaimDueSessions(ctx, revalidationBatch)
	if err != nil {
		return 0 // the node is not ready, which it reports itself
	}
	ctx = context.WithoutCancel(ctx)
	errs := make([]error, len(due))
	var work sync.WaitGroup
	for i, s := range due {
		work.Go(func() {
			result := ps.revalidate(ctx, s)
			for range maxRecordAttempts {
				if _, errs[i] = service.RecordRevalidation(ctx, result); errs[i] == nil {
					return
				}
			}
		})
	}
	work.Wait()
	failed := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(failed) > 0 {
		ps.config.Logger.Warn("cannot record the revalidation of sessions; it is repeated",
			slog.Int("sessions", len(failed)), slog.Any("error", failed[0]))
	}
	return len(due) - len(failed)
}

// revalidate asks a session's provider whether the session may continue.
func (ps *Providers) revalidate(ctx context.Context, s contract.ProviderSession) contract.Revalidation {
	result := contract.Revalidation{ProviderSession: s, RevalidateIn: min(maxRetryDelay, ps.config.RevalidationInterval)}
	at := slices.IndexFunc(ps.clients, func(c *Client) bool { return c.HasUser(s.User) })
	if at < 0 {
		return result // the provider was removed from the configuration, so the session expires
	}
	c := ps.clients[at]
	claims, err := c.refresh(ctx, &result.ProviderSession)
	if err != nil {
		if errors.Is(err, errInvalidGrant) {
			result.Refusal = contract.RefusedByProvider
		} else {
			c.provider.warn("cannot revalidate sessions; they end within oidc.max_outage unless the provider recovers", err)
		}
		return result
	}
	user, grant, err := c.grantFor(claims)
	switch {
	case err != nil:
		result.Refusal = contract.RefusedNotAllowed
	case user != s.User:
		result.Refusal = contract.RefusedRenamed
	default:
		result.Grant, result.RevalidateIn = &grant, ps.config.RevalidationInterval
	}
	return result
}

// refreshPurpose binds an encrypted refresh token to its user.
func refreshPurpose(user string) string { return "refresh " + user }

// refresh uses a session's refresh token, and returns the user's current claims. It stores the next refresh token in s,
// even if it fails later.
func (c *Client) refresh(ctx context.Context, s *contract.ProviderSession) (claimSet, error) {
	var subject, refreshToken string
	if !c.open(refreshPurpose(s.User), s.Tokens, &subject, &refreshToken) {
		return nil, errors.New("the refresh token is missing, or was encrypted under another client secret")
	}
	metadata, err := c.provider.cachedMetadata()
	if err != nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, c.provider.uncached)
	tokens, err := c.oauthConfig(metadata, "").TokenSource(ctx, &oauth2.Token{RefreshToken: refreshToken}).Token()
	if err != nil {
		return nil, redactRequestError("token", err)
	}
	next := c.seal(refreshPurpose(s.User), subject, tokens.RefreshToken)
	if len(next) > contract.MaxProviderTokensBytes {
		return nil, errors.New("the new refresh token is too long")
	}
	s.Tokens = next
	idToken, err := c.idTokenClaims(ctx, metadata, tokens)
	if err != nil {
		return nil, err
	}
	return c.withUserInfo(ctx, metadata, tokens, idToken, subject)
}
