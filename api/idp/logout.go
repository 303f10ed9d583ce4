package idp

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxTokenAge is the maximum age of a token regardless of its expiry, and how long it is remembered. The margin below
	// contract.MaxLogoutTokenLifetime allows for clock skew.
	maxTokenAge = contract.MaxLogoutTokenLifetime - 10*time.Minute
	// maxClockSkew is how far a provider's clock may be ahead.
	maxClockSkew = time.Minute

	logoutEvent = "http://schemas.openid.net/event/backchannel-logout"
)

// decodeJWTPart decodes part n of a JWT without verifying the signature.
func decodeJWTPart(token string, partIndex int, to any) error {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return errInvalidToken("logout_token is not a signed token (JWT)")
	}
	raw, err := base64.RawURLEncoding.DecodeString(parts[partIndex])
	if err != nil || json.Unmarshal(raw, to) != nil {
		return errInvalidToken("logout_token is not a signed token (JWT)")
	}
	return nil
}

// errInvalidToken returns a validation error. The message must not contain any part of the token.
func errInvalidToken(message string) error { return session.Invalid("logout_token", "%s", message) }

// VerifyLogoutToken verifies a token of OpenID Connect Back-Channel Logout 1.0, and returns the sessions that it
// selects. Errors: CodeInvalid, CodeUnavailable (the provider's keys cannot be read).
func (ps *Providers) VerifyLogoutToken(ctx context.Context, token string) (*contract.ProviderLogout, error) {
	var unverified struct {
		Issuer string `json:"iss"` // selects the keys that verify the token
	}
	if err := decodeJWTPart(token, 1, &unverified); err != nil {
		return nil, err
	}
	p := ps.byIssuer(unverified.Issuer)
	if p == nil {
		return nil, errInvalidToken("the token's issuer is not among oidc.issuers")
	}
	return p.verifyLogoutToken(ctx, token)
}

// verifyLogoutToken validates a token according to section 2.6 of the specification. go-oidc checks the signature,
// algorithm, iss, exp, jti, events, nonce, sub and sid. This function adds typ, the event's value, iat and aud.
func (p *provider) verifyLogoutToken(ctx context.Context, rawToken string) (*contract.ProviderLogout, error) {
	var header struct {
		Type string `json:"typ"`
	}
	if err := decodeJWTPart(rawToken, 0, &header); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"", "jwt", "logout+jwt", "application/logout+jwt"}, strings.ToLower(header.Type)) {
		return nil, errInvalidToken("the token is of another kind (typ)")
	}
	metadata, err := p.cachedMetadata()
	if err != nil {
		return nil, p.reportKeysUnavailable(err)
	}
	// The library's audience check accepts only one client ID, but a provider may have several.
	token, err := metadata.Verifier(&oidc.Config{SkipClientIDCheck: true, Now: p.config.Now}).VerifyLogout(ctx, rawToken)
	if err != nil {
		return nil, p.sanitizeVerificationError(err)
	}
	var claims struct {
		Events map[string]map[string]any `json:"events"`
	}
	if err := token.Claims(&claims); err != nil || claims.Events[logoutEvent] == nil {
		return nil, errInvalidToken("the token has no logout event (events)")
	}
	now := p.config.Now()
	switch {
	case token.IssuedAt.IsZero() || token.IssuedAt.After(now.Add(maxClockSkew)):
		return nil, errInvalidToken("the token was not issued yet (iat): compare the clocks")
	case now.Sub(token.IssuedAt) >= maxTokenAge:
		return nil, errInvalidToken("the token is too old (iat)")
	}
	end := &contract.ProviderLogout{
		ProviderIdentity: session.ProviderIdentity{Issuer: token.Issuer, Subject: token.Subject, SID: token.SessionID},
		// The token ID is hashed like a subject. The issuer suffix keeps the two kinds of hash from colliding.
		Token:       contract.SubjectHash(session.ProviderIdentity{Issuer: token.Issuer + " jti", Subject: token.TokenID}),
		TokenExpiry: minTime(token.Expiry, token.IssuedAt.Add(maxTokenAge)),
	}
	known := false
	for _, client := range p.clients {
		if !slices.Contains(token.Audience, client.ClientID) {
			continue
		}
		known = true
		if client.Realm != "" && !slices.Contains(end.Realms, client.Realm) {
			end.Realms = append(end.Realms, client.Realm)
		}
	}
	if !known {
		return nil, errInvalidToken("the token is for another client (aud)")
	}
	return end, nil
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// sanitizeVerificationError explains why a token was rejected. The library's message contains claims and must not be
// exposed.
func (p *provider) sanitizeVerificationError(err error) error {
	var expired *oidc.TokenExpiredError
	if errors.As(err, &expired) {
		return errInvalidToken("the token has expired (exp)")
	}
	if failed := p.documents.lastFetchError(); failed != nil {
		return p.reportKeysUnavailable(failed)
	}
	return errInvalidToken("the token is not valid: its signature, or one of iss, jti, exp, events, nonce, sub and sid, " +
		"does not conform to OpenID Connect Back-Channel Logout 1.0")
}

// reportKeysUnavailable logs the cause, and returns an error without it.
func (p *provider) reportKeysUnavailable(cause error) error {
	p.warn("cannot verify a back-channel logout: the identity provider's keys are unavailable", cause)
	return session.Errorf(session.CodeUnavailable,
		"the identity provider's keys cannot be read, so the token cannot be verified; send it again later")
}
