package backchannel

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxTokenAge is the maximum age of a token regardless of its expiry, and how long it is remembered. The margin below
	// session.MaxLogoutTokenLifetime allows for clock skew.
	maxTokenAge = session.MaxLogoutTokenLifetime - 10*time.Minute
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

// unverifiedIssuer returns the unverified issuer, which selects the keys that verify the token.
func unverifiedIssuer(token string) (string, error) {
	var claims struct {
		Issuer string `json:"iss"`
	}
	return claims.Issuer, decodeJWTPart(token, 1, &claims)
}

// verifyLogoutToken validates a token according to section 2.6 of the specification. go-oidc checks the signature,
// algorithm, iss, exp, jti, events, nonce, sub and sid. This function adds typ, the event's value, iat and aud.
func (p *identityProvider) verifyLogoutToken(ctx context.Context, rawToken string) (*session.ProviderLogout, error) {
	var header struct {
		Type string `json:"typ"`
	}
	if err := decodeJWTPart(rawToken, 0, &header); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"", "jwt", "logout+jwt", "application/logout+jwt"}, strings.ToLower(header.Type)) {
		return nil, errInvalidToken("the token is of another kind (typ)")
	}
	verifier, err := p.cachedTokenVerifier(ctx)
	if err != nil {
		return nil, err
	}
	token, err := verifier.VerifyLogout(ctx, rawToken)
	if err != nil {
		return nil, p.sanitizeVerificationError(err)
	}
	var claims struct {
		Events map[string]map[string]any `json:"events"`
	}
	if err := token.Claims(&claims); err != nil || claims.Events[logoutEvent] == nil {
		return nil, errInvalidToken("the token has no logout event (events)")
	}
	now := p.now()
	switch {
	case token.IssuedAt.IsZero() || token.IssuedAt.After(now.Add(maxClockSkew)):
		return nil, errInvalidToken("the token was not issued yet (iat): compare the clocks")
	case now.Sub(token.IssuedAt) >= maxTokenAge:
		return nil, errInvalidToken("the token is too old (iat)")
	}
	end := &session.ProviderLogout{
		ProviderIdentity: session.ProviderIdentity{Issuer: token.Issuer, Subject: token.Subject, SID: token.SessionID},
		// The token ID is hashed like a subject. The issuer suffix keeps the two kinds of hash from colliding.
		Token:       session.ProviderIdentity{Issuer: token.Issuer + " jti", Subject: token.TokenID}.SubjectHash(),
		TokenExpiry: minTime(token.Expiry, token.IssuedAt.Add(maxTokenAge)),
	}
	known := false
	for _, client := range p.clients {
		if !slices.Contains(token.Audience, client.ClientID) {
			continue
		}
		if known = true; client.Realm != "" && !slices.Contains(end.Realms, client.Realm) {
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
func (p *identityProvider) sanitizeVerificationError(err error) error {
	var expired *oidc.TokenExpiredError
	if errors.As(err, &expired) {
		return errInvalidToken("the token has expired (exp)")
	}
	if failed := p.fetcher.lastFetchError(); failed != nil {
		return p.keysUnavailableError(failed)
	}
	return errInvalidToken("the token is not valid: its signature, or one of iss, jti, exp, events, nonce, sub and sid, " +
		"does not conform to OpenID Connect Back-Channel Logout 1.0")
}
