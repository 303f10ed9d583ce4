package idp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// errTokenLost means that the provider refuses a refresh token which it may have replaced in a response that was lost.
var errTokenLost = errors.New("the refresh token was lost with an earlier response")

// refresh uses the refresh token, and returns the user's current profile. It updates t, even if it fails. The error is
// errRefused only if the provider refuses the user.
func (c *Client) refresh(ctx context.Context, metadata *providerMetadata, t *sessionTokens) (profile, error) {
	// The wait has no deadline, because the response may hold the only valid refresh token.
	slot := c.provider.newResponseSlot(ctx, "user "+t.Subject)
	defer slot.release()
	ctx = slot.attachTo(ctx)
	response, err := c.useRefreshToken(ctx, metadata, t)
	if err != nil {
		return profile{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.provider.config.RefreshTimeout)
	defer cancel()
	idToken, err := c.idTokenClaims(ctx, metadata, response)
	if err != nil {
		return profile{}, err
	}
	if idToken != nil && idToken.text("sub") != t.Subject {
		return profile{}, errOtherSubject
	}
	c.acceptIDToken(t, response, idToken)
	userInfo, err := c.userInfoClaims(ctx, metadata, response, t.Subject)
	if err != nil {
		return profile{}, err
	}
	return c.currentProfile(t, userInfo), nil
}

// useRefreshToken sends the refresh token, and records in t what has become of it.
func (c *Client) useRefreshToken(
	ctx context.Context, metadata *providerMetadata, t *sessionTokens,
) (*oauth2.Token, error) {
	ctx, cancel := context.WithTimeout(ctx, c.provider.config.RefreshTimeout)
	defer cancel()
	var sent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }})
	response, err := c.requestRefresh(ctx, metadata, t.RefreshToken)
	if err == nil {
		t.Reusable = response.RefreshToken == t.RefreshToken
		t.RefreshToken, t.MaybeUsed = response.RefreshToken, false
		return response, nil
	}
	if rejected, ok := errors.AsType[*tokenError](err); ok && rejected.isBare() {
		rejected.kind = c.kindOfBareRejection(ctx, metadata, t.RedirectURI)
	}
	if errors.Is(err, errRefused) && t.MaybeUsed && !t.Reusable {
		t.RefreshToken = "" // providers treat further uses as theft
		return nil, errTokenLost
	}
	if _, rejected := errors.AsType[*tokenError](err); rejected || !sent.Load() {
		return nil, err
	}
	t.MaybeUsed = true
	if failed, responded := errors.AsType[*serverError](err); responded && failed.status != http.StatusGatewayTimeout {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", errNoResponse, err)
}

// requestRefresh sends one request with the grant type refresh_token. The response has the old token if the provider
// issues no new one.
func (c *Client) requestRefresh(ctx context.Context, metadata *providerMetadata, token string) (*oauth2.Token, error) {
	ctx = oidc.ClientContext(ctx, c.provider.uncached)
	response, err := c.oauthConfig(metadata, "").TokenSource(ctx, &oauth2.Token{RefreshToken: token}).Token()
	if err != nil {
		return nil, redactRequestError("token", err)
	}
	return response, nil
}

// kindOfBareRejection finds out whether a rejection without an error code was about the token or the client. Glewlwyd
// sends the same empty response for both. A provider that names the fault of a made-up authorization code has accepted
// the client. The result is a tokenError.kind.
func (c *Client) kindOfBareRejection(ctx context.Context, metadata *providerMetadata, redirectURI string) error {
	ctx = oidc.ClientContext(ctx, c.provider.uncached)
	_, err := c.oauthConfig(metadata, redirectURI).Exchange(ctx, rand.Text())
	response, responded := errors.AsType[*oauth2.RetrieveError](err)
	if !responded || response.ErrorCode == "" {
		return nil
	}
	return classifyTokenError(response).kind
}
