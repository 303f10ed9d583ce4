package idp

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/jsonlimit"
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
// selects. from is the sender's address. Errors: CodeInvalid, CodeUnavailable (the provider's keys cannot be read),
// CodeOverloaded.
func (ps *Providers) VerifyLogoutToken(
	ctx context.Context, token string, from netip.Addr,
) (*contract.ProviderLogout, error) {
	if !jsonlimit.IsCheapToken(token) {
		return nil, errInvalidToken("logout_token is not a signed token (JWT), or has too many or extreme values")
	}
	var unverified struct {
		Issuer string `json:"iss"` // selects the keys that verify the token
	}
	if err := decodeJWTPart(token, 1, &unverified); err != nil {
		return nil, err
	}
	p := ps.byIssuer(unverified.Issuer)
	if p == nil {
		err := errInvalidToken("the token's issuer is not among oidc.issuers")
		ps.warnings.Log(ps.config.Logger, slog.LevelWarn, "issuer", "rejected a logout token", slog.Any("error", err))
		return nil, err
	}
	slot := ps.newLogoutTokenSlot(ctx, from)
	defer slot.release()
	end, err := p.verifyLogoutToken(slot.attachTo(ctx), token)
	if session.CodeOf(err) == session.CodeInvalid {
		p.warn("rejected a logout token", err)
	}
	return end, err
}

// verifyLogoutToken validates a token according to section 2.6 of the specification. go-oidc checks the signature, the
// algorithm and iss. Its VerifyLogout requires exp, which the specification added in its errata of 2023, and which Ory
// Hydra, Glewlwyd and LemonLDAP::NG omit.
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
	metadata, err := p.cachedMetadata(ctx)
	if err != nil {
		return nil, p.reportKeysUnavailable(err)
	}
	// The library's audience check accepts only one client ID, but a provider may have several.
	config := &oidc.Config{SkipClientIDCheck: true, SkipExpiryCheck: true}
	token, err := p.verifyToken(ctx, metadata, config, rawToken)
	if errors.Is(err, errUnverified) {
		return nil, errInvalidToken("the token's signature or algorithm is not the provider's, or a claim is malformed")
	}
	if err != nil {
		return nil, p.reportKeysUnavailable(err)
	}
	if err := checkLogoutClaims(token, p.config.Now()); err != nil {
		return nil, err
	}
	// The token ID is hashed like a subject. The issuer suffix keeps the two kinds of hash from colliding.
	id := session.ProviderIdentity{Issuer: p.issuer + " jti", Subject: token.claims.text("jti")}
	end := &contract.ProviderLogout{
		ProviderIdentity: session.ProviderIdentity{Issuer: p.issuer, Subject: token.Subject, SID: token.claims.text("sid")},
		Token:            contract.SubjectHash(id),
		TokenExpiry:      token.IssuedAt.Add(maxTokenAge),
	}
	if !token.Expiry.IsZero() && token.Expiry.Before(end.TokenExpiry) {
		end.TokenExpiry = token.Expiry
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

func checkLogoutClaims(token verifiedToken, now time.Time) error {
	claims := token.claims
	events := decodeClaim[claimSet](claims["events"])
	isLogout := decodeClaim[claimSet](events[logoutEvent]) != nil
	_, hasNonce := claims["nonce"]
	switch {
	case !isLogout:
		return errInvalidToken("the token has no logout event (events)")
	case hasNonce:
		return errInvalidToken("the token has a nonce, like an ID token")
	case claims.text("jti") == "":
		return errInvalidToken("the token has no ID (jti)")
	case token.Subject == "" && claims.text("sid") == "":
		return errInvalidToken("the token names no user and no session (sub, sid)")
	case token.IssuedAt.IsZero():
		return errInvalidToken("the token has no time of issue (iat)")
	case token.IssuedAt.After(now.Add(maxClockSkew)):
		return errInvalidToken("the token was not issued yet (iat): compare the clocks")
	case now.Sub(token.IssuedAt) >= maxTokenAge:
		return errInvalidToken("the token is too old (iat)")
	case !token.Expiry.IsZero() && token.Expiry.Before(now):
		return errInvalidToken("the token has expired (exp)")
	}
	return nil
}

// reportKeysUnavailable logs the cause, and returns an error without it. It returns an overload of this node as it is.
func (p *provider) reportKeysUnavailable(cause error) error {
	if errors.Is(cause, fairqueue.ErrShed) {
		return cause
	}
	p.warn("cannot verify a back-channel logout: the identity provider's keys are unavailable", cause)
	return session.Errorf(session.CodeUnavailable,
		"the identity provider's keys cannot be read, so the token cannot be verified; send it again later")
}
