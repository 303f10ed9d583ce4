package idp

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// pollInterval is the time between two looks at the node's own state while no session is due.
	pollInterval = time.Second
	// maxRetryDelay is the longest time between two attempts to revalidate a session while its provider fails.
	maxRetryDelay = time.Minute
	// minRecordBackoff follows the first failure to record a result. It doubles up to pollInterval.
	minRecordBackoff = 50 * time.Millisecond
)

// Service is the part of the session service that revalidation uses.
type Service interface {
	ClaimDueSessions(ctx context.Context, limit int, exceptUsers []string) ([]contract.ProviderSession, error)
	RecordRevalidation(context.Context, contract.Revalidation) (time.Time, error)
}

// Run discovers the providers, and revalidates sessions until ctx is done. It finishes running revalidations,
// unless Close is called, so the service must accept writes until Run returns.
func (ps *Providers) Run(ctx context.Context, service Service) {
	var discoveries sync.WaitGroup
	for _, p := range ps.all {
		discoveries.Go(func() {
			if _, err := p.cachedMetadata(ctx); err != nil && ctx.Err() == nil {
				p.warn("an identity provider is unavailable; it is tried again when it is needed", err)
			}
		})
	}
	discoveries.Wait()
	for _, c := range ps.clients {
		if metadata, err := c.provider.cachedMetadata(ctx); err == nil {
			if suggestion := c.suggestPreset(metadata.document); suggestion != "" {
				c.provider.warn(suggestion, nil)
			}
		}
	}
	for ctx.Err() == nil {
		ps.RevalidateDue(ctx, service)
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		}
	}
	for _, p := range ps.all {
		p.transport.CloseIdleConnections()
	}
}

// revalidate revalidates one session, and returns the error of its writes.
func (ps *Providers) revalidate(service Service, s contract.ProviderSession) error {
	c, tokens := clientOf(ps.clients, s)
	if c == nil {
		return record(ps.refreshing, service, ps.withoutClient(s))
	}
	return c.revalidate(ps.refreshing, service, s, tokens)
}

// withoutClient returns the change to a session whose tokens this node cannot decrypt. It keeps them, because during a
// rolling restart another node may have the secret.
func (ps *Providers) withoutClient(s contract.ProviderSession) contract.Revalidation {
	ps.warnings.Log(ps.config.Logger, slog.LevelWarn, "tokens", "cannot revalidate sessions: their provider was "+
		"removed or renamed, or their client secret is not in previous_client_secret_files")
	s.Unconfirmed = true
	return contract.Revalidation{ProviderSession: s, RevalidateIn: ps.config.RevalidationInterval, Failed: true}
}

// retryDelay is the time between two attempts to revalidate a session while its provider fails.
func (c *Config) retryDelay() time.Duration { return min(maxRetryDelay, c.RevalidationInterval) }

// revalidate asks a session's provider whether the session may continue, and records the outcome:
//  1. It records that the refresh token may have been used, and postpones the session. So no other node sends the same
//     token, and a node that fails leaves an unknown outcome behind.
//  2. It sends the token.
//  3. It records a confirmation, a refusal or an unknown outcome.
func (c *Client) revalidate(
	ctx context.Context, service Service, s contract.ProviderSession, tokens sessionTokens,
) error {
	config := c.provider.config
	metadata, err := c.prepareRefresh(ctx, s.User, tokens)
	if err != nil {
		return record(ctx, service, c.unknownOutcome(s, tokens, err))
	}
	inFlight := tokens
	inFlight.MaybeUsed = true
	const requestsPerRefresh = 2 // to the token endpoint and the UserInfo endpoint
	claim := c.revalidation(s, inFlight, requestsPerRefresh*config.RefreshTimeout+maxRetryDelay)
	s.DueAt, err = service.RecordRevalidation(ctx, claim)
	if err != nil || s.DueAt.IsZero() {
		return err
	}
	current, err := c.refresh(ctx, metadata, &tokens)
	if isUnanswered(err) {
		c.refreshes.recordFailure(s.User, config.Now(), config.retryDelay())
	} else {
		c.refreshes.recordResponse(s.User)
	}
	return record(ctx, service, c.outcome(s, tokens, current, err))
}

// record writes a result, and retries temporary errors for up to maxRetryDelay. A lost result may be a revocation, or
// hold the only valid refresh token.
func record(ctx context.Context, service Service, r contract.Revalidation) error {
	ctx, cancel := context.WithTimeout(ctx, maxRetryDelay)
	defer cancel()
	temporary := []session.Code{
		session.CodeOverloaded, session.CodeNoQuorum, session.CodeUnavailable, session.CodeOutcomeUnknown,
	}
	for pause := minRecordBackoff; ; pause = min(2*pause, pollInterval) {
		_, err := service.RecordRevalidation(ctx, r)
		if !slices.Contains(temporary, session.CodeOf(err)) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}

// prepareRefresh returns the provider's metadata, or why no refresh can be sent now.
func (c *Client) prepareRefresh(ctx context.Context, user string, tokens sessionTokens) (*providerMetadata, error) {
	const trialsPerOutage = 16 // at least; a session needs one in the first half of Config.MaxOutage
	config := c.provider.config
	if tokens.RefreshToken == "" {
		return nil, errors.New("the provider issued no refresh token, or it was lost")
	}
	if !c.refreshes.allow(user, config.Now(), config.MaxOutage/trialsPerOutage) {
		return nil, errors.New("refreshes are paused, because the last ones got no response")
	}
	metadata, err := c.provider.cachedMetadata(ctx)
	if isUnanswered(err) {
		c.refreshes.recordFailure(user, config.Now(), config.retryDelay())
	}
	return metadata, err
}

// outcome returns the change to a session after a refresh that has returned current or failed with err.
func (c *Client) outcome(
	s contract.ProviderSession, tokens sessionTokens, current profile, err error,
) contract.Revalidation {
	refusal := contract.Revalidation{ProviderSession: s, SharesTokens: c.login.RefreshTokenPerUser}
	if errors.Is(err, errRefused) {
		refusal.Refusal = contract.RefusedByProvider
		return refusal
	}
	if err != nil {
		return c.unknownOutcome(s, tokens, err)
	}
	user, grant, rejected := c.grantFor(current)
	switch {
	case rejected != nil && rejected.reason == contract.RejectedGroupOverage:
		return c.unknownOutcome(s, tokens, errors.New(rejected.cause))
	case rejected != nil:
		refusal.Refusal = contract.RefusedNotAllowed
		return refusal
	case user != s.User:
		refusal.Refusal = contract.RefusedRenamed
		return refusal
	}
	s.Unconfirmed = false
	confirmation := c.revalidation(s, tokens, c.provider.config.RevalidationInterval)
	confirmation.Grant = &grant
	return confirmation
}

// unknownOutcome logs cause, and returns the change that lets a session continue with its last claims.
func (c *Client) unknownOutcome(s contract.ProviderSession, tokens sessionTokens, cause error) contract.Revalidation {
	c.provider.warn("cannot revalidate sessions; they end within oidc.max_outage unless the provider recovers", cause)
	delay := c.provider.config.retryDelay()
	switch {
	case tokens.RefreshToken == "":
		delay = c.provider.config.MaxOutage
	case isUnanswered(cause): // let another session make the next trial
		delay = c.provider.config.RevalidationInterval
	}
	s.Unconfirmed = true
	change := c.revalidation(s, tokens, delay)
	change.Failed = tokens.RefreshToken != ""
	return change
}

// revalidation returns the change that stores a session's tokens and postpones it.
func (c *Client) revalidation(
	s contract.ProviderSession, tokens sessionTokens, delay time.Duration,
) contract.Revalidation {
	if sealed, err := c.sealTokens(tokens); err == nil {
		s.Tokens = sealed
	} else {
		c.provider.warn("cannot store the tokens of a session, so it will not be revalidated again", err)
		s.Tokens = nil
	}
	return contract.Revalidation{ProviderSession: s, SharesTokens: c.login.RefreshTokenPerUser, RevalidateIn: delay}
}
