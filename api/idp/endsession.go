package idp

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// maxRevocations limits a provider's concurrent requests for the revocation of a token. One user gets half of them.
const maxRevocations = 32

// Logout describes the logout of a browser whose session has ended.
type Logout struct {
	Session *contract.ProviderSession // nil = the session is not from a provider, or LookupErr is set
	// LookupErr is why the session could not be read before it ended. Under overload, a logout can succeed after a read
	// has been rejected.
	LookupErr error
	// RedirectURI is where the provider sends the browser afterwards, with the parameter state if State is not "". It
	// must be registered there.
	RedirectURI, State string
}

// LogOut passes a logout on to the session's provider, as far as its Dialect says. It returns the provider's URL that
// the browser must open; "" = none. The error means that the user may still be logged in at the provider. The log has
// its cause.
func LogOut(ctx context.Context, clients []*Client, l Logout) (location string, err error) {
	if l.LookupErr != nil {
		return "", reportFailedLookup(clients, l.LookupErr)
	}
	if l.Session == nil {
		return "", nil
	}
	c, tokens := clientOf(clients, *l.Session)
	if c == nil || !c.passesLogoutOn() {
		return "", nil
	}
	metadata, err := c.provider.cachedMetadata(ctx)
	if err == nil && c.login.RevokeToken && tokens.RefreshToken != "" {
		if err := c.revokeInSlot(ctx, metadata, l.Session, tokens.RefreshToken); err != nil {
			c.provider.warn("cannot revoke the refresh token of a user who logged out; the token is deleted", err)
		}
	}
	if !c.login.EndSession {
		return "", nil
	}
	if err == nil {
		location, err = c.endSessionURL(metadata, tokens.IDToken, l)
	}
	if err != nil {
		c.provider.warn("cannot log a user out at the identity provider", err)
	}
	return location, err
}

func (c *Client) passesLogoutOn() bool { return c.login.EndSession || c.login.RevokeToken }

// reportFailedLookup warns for each provider that may have missed a logout. It returns the error of LogOut.
func reportFailedLookup(clients []*Client, cause error) (err error) {
	for _, c := range clients {
		if c.passesLogoutOn() {
			c.provider.warn("cannot pass a logout on to the identity provider, because its session could not be read", cause)
		}
		if c.login.EndSession {
			err = cause
		}
	}
	return err
}

// endSessionURL returns a request of OpenID Connect RP-Initiated Logout 1.0.
func (c *Client) endSessionURL(metadata *providerMetadata, idToken string, l Logout) (string, error) {
	to, err := endpointOf(metadata, "end_session_endpoint")
	if err != nil {
		return "", err
	}
	query := to.Query()
	query.Set("client_id", c.id)
	query.Set("post_logout_redirect_uri", l.RedirectURI)
	if idToken != "" {
		query.Set("id_token_hint", idToken)
	}
	if l.State != "" && len(l.State) <= MaxReturnBytes {
		query.Set("state", l.State)
	}
	to.RawQuery = query.Encode()
	return to.String(), nil
}

// revokeInSlot is revoke with the provider's timeout, and within the user's share of its connections.
func (c *Client) revokeInSlot(
	ctx context.Context, metadata *providerMetadata, ended *contract.ProviderSession, token string,
) error {
	ctx, cancel := context.WithTimeout(ctx, c.provider.config.Timeout)
	defer cancel()
	release, err := c.provider.revocations.Acquire(ctx, ended.User)
	if err != nil {
		return err
	}
	defer release()
	return c.revoke(ctx, metadata, token)
}

// revoke revokes a refresh token (RFC 7009).
func (c *Client) revoke(ctx context.Context, metadata *providerMetadata, token string) error {
	endpoint, err := endpointOf(metadata, "revocation_endpoint")
	if err != nil {
		return err
	}
	form := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}
	inForm := metadata.authStyle == oauth2.AuthStyleInParams
	if inForm {
		form.Set("client_id", c.id)
		form.Set("client_secret", c.login.ClientSecret())
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if !inForm {
		r.SetBasicAuth(url.QueryEscape(c.id), url.QueryEscape(c.login.ClientSecret()))
	}
	response := c.provider.transport.fetch(r)
	if response.err == nil && response.status >= http.StatusMultipleChoices {
		return fmt.Errorf("the revocation endpoint returned status %d", response.status)
	}
	return response.err
}

// endpointOf returns an optional endpoint of the discovery document.
func endpointOf(metadata *providerMetadata, name string) (*url.URL, error) {
	endpoint, err := url.Parse(metadata.document.text(name))
	if err != nil || !isHTTPSOrLoopback(endpoint) {
		return nil, fmt.Errorf("the discovery document has no %s with https://", name)
	}
	return endpoint, nil
}
