package idp

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// attemptLifetime is how long a user may stay at the provider.
	attemptLifetime = 15 * time.Minute
	// MaxReturnBytes bounds Attempt.ReturnTo, so that the cookie stays within the 4,096 bytes that browsers store.
	MaxReturnBytes = 2048
	// maxProviderAuthAge is the max_age of a normal login: the limit of NIST SP 800-63B at AAL1. Providers need only
	// report auth_time if they receive a max_age.
	maxProviderAuthAge = 30 * 24 * time.Hour
)

// The values of session.Error.Field in the errors of Start and Finish.
const (
	// FieldUnavailable means that the provider is unreachable or misconfigured. The log has the cause.
	FieldUnavailable = "provider_unavailable"
	// FieldExpired means that the callback belongs to no open attempt of this browser.
	FieldExpired = "provider_expired"
	// FieldDenied means that the provider or the configuration does not admit the user.
	FieldDenied = "provider_denied"
)

func errExpired() error {
	return &session.Error{Code: session.CodeInvalid, Field: FieldExpired,
		Message: "this login has expired, was already used, or was started in another browser. Log in again"}
}

// ErrDenied rejects a user whom the provider, the configuration or an admin does not admit.
func ErrDenied() error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldDenied,
		Message: "the login was cancelled, or this account may not log in here"}
}

// reportUnavailable logs the cause, and returns an error without it.
func (c *Client) reportUnavailable(cause error) error {
	c.provider.warn("a login through an identity provider failed; check the provider and oidc.issuers", cause)
	return &session.Error{Code: session.CodeUnavailable, Field: FieldUnavailable,
		Message: "the identity provider is unavailable or misconfigured. Try again later"}
}

// Attempt describes a login to start.
type Attempt struct {
	Origin         string // of the redirect URI; "" = the request's Origin header
	CallbackPath   string // of the redirect URI
	ReturnTo       string // a local path that Finish returns. A long one loses its query, or is dropped
	Reauthenticate bool   // the user must authenticate even if the provider has a session
}

// attemptPurpose binds an attempt to its callback and its site, so that a code for one cannot be used at another.
func attemptPurpose(r *protocol.Request, callbackPath string) string {
	return "attempt " + callbackPath + " " + string(r.Call.Audience)
}

// Start begins a login for r. It adds a cookie to header, and returns the provider's URL that the
// browser must open. It stores nothing. Errors: CodeInvalid, FieldUnavailable.
func (c *Client) Start(r *protocol.Request, a Attempt, header http.Header) (location string, err error) {
	origin, err := url.Parse(cmp.Or(a.Origin, r.Header.Get("Origin")))
	site, isSite := r.Call.Audience.Site()
	if err != nil || !isHTTPSOrLoopback(origin) || (isSite && !strings.EqualFold(origin.Hostname(), site)) {
		return "", session.Invalid("Origin", "must be this host, with https://")
	}
	// Not cachedMetadata: if the provider has gone down since, the user should get our error page, not the browser's.
	metadata, err := c.provider.discover()
	if err != nil {
		return "", c.reportUnavailable(err)
	}
	if len(a.ReturnTo) > MaxReturnBytes {
		if a.ReturnTo, _, _ = strings.Cut(a.ReturnTo, "?"); len(a.ReturnTo) > MaxReturnBytes {
			a.ReturnTo = ""
		}
	}
	state := rand.Text()
	nonce := rand.Text()
	verifier := oauth2.GenerateVerifier()
	redirectURI := origin.Scheme + "://" + origin.Host + a.CallbackPath
	expiry := c.provider.config.Now().Add(attemptLifetime).Format(time.RFC3339)
	sealed := c.seal(attemptPurpose(r, a.CallbackPath), state, nonce, verifier, redirectURI, expiry, a.ReturnTo)
	addAttemptCookie(r, header, base64.RawURLEncoding.EncodeToString(sealed))
	options := []oauth2.AuthCodeOption{
		oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier),
		oauth2.SetAuthURLParam("max_age", strconv.Itoa(int(maxProviderAuthAge.Seconds()))),
	}
	if a.Reauthenticate {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	return c.oauthConfig(metadata, redirectURI).AuthCodeURL(state, options...), nil
}

// EndAttempt adds the header that deletes the cookie of the attempt whose callback is r.
func (c *Client) EndAttempt(r *protocol.Request, callbackPath string, header http.Header) {
	query, _ := url.ParseQuery(r.Query) // Finish rejects a malformed one
	if a, found := c.attemptOf(r, callbackPath, query.Get("state")); found {
		setAttemptCookie(header, a.cookieName, "", -1)
	}
}

// openAttempt is the content of an attempt's cookie.
type openAttempt struct{ cookieName, state, nonce, verifier, redirectURI, expiry, returnTo string }

// attemptOf returns the unexpired attempt that r's browser has started with this state.
func (c *Client) attemptOf(r *protocol.Request, callbackPath, state string) (openAttempt, bool) {
	for _, cookie := range attemptCookies(r) {
		a := openAttempt{cookieName: cookie.Name}
		sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
		isAuthentic := err == nil && c.open(attemptPurpose(r, callbackPath), sealed,
			&a.state, &a.nonce, &a.verifier, &a.redirectURI, &a.expiry, &a.returnTo)
		if isAuthentic && subtle.ConstantTimeCompare([]byte(a.state), []byte(state)) == 1 {
			expiry, err := time.Parse(time.RFC3339, a.expiry)
			return a, err == nil && c.provider.config.Now().Before(expiry)
		}
	}
	return openAttempt{}, false
}

// Finish handles r, the provider's redirect to the callback. It returns the argument for the service's Login, and
// Attempt.ReturnTo, which may also accompany an error. Errors: FieldExpired, FieldDenied, FieldUnavailable.
func (c *Client) Finish(
	ctx context.Context, r *protocol.Request, callbackPath string,
) (login session.Login, returnTo string, err error) {
	query, err := url.ParseQuery(r.Query)
	a, found := c.attemptOf(r, callbackPath, query.Get("state"))
	otherIssuer := query.Has("iss") && query.Get("iss") != c.provider.issuer // RFC 9207
	switch code := query.Get("error"); {
	case err != nil || !found || otherIssuer:
		return login, "", errExpired()
	case code == "access_denied":
		return login, a.returnTo, ErrDenied()
	case code != "":
		return login, a.returnTo, c.reportUnavailable(fmt.Errorf("the provider returned the error %.32q", code))
	}
	waiting, cancel := context.WithTimeout(ctx, c.provider.config.Timeout)
	defer cancel()
	release, err := c.provider.redemptions.Acquire(waiting, clientnet.Subnet(r.Call.Address).String())
	if err != nil {
		return login, a.returnTo, c.reportUnavailable(err)
	}
	defer release()
	login, err = c.redeemCode(ctx, a, query.Get("code"))
	return login, a.returnTo, err
}

// redeemCode exchanges an authorization code for the user's tokens and claims.
func (c *Client) redeemCode(ctx context.Context, a openAttempt, code string) (session.Login, error) {
	metadata, err := c.provider.cachedMetadata()
	if err != nil {
		return session.Login{}, c.reportUnavailable(err)
	}
	ctx = oidc.ClientContext(ctx, c.provider.uncached)
	tokens, err := c.oauthConfig(metadata, a.redirectURI).Exchange(ctx, code, oauth2.VerifierOption(a.verifier))
	if err != nil {
		if err = redactRequestError("token", err); errors.Is(err, errInvalidGrant) {
			return session.Login{}, errExpired()
		}
		return session.Login{}, c.reportUnavailable(err)
	}
	idToken, err := c.idTokenClaims(ctx, metadata, tokens)
	if err == nil && idToken.text("nonce") != a.nonce {
		err = errors.New("the ID token is missing, or belongs to another login (nonce)")
	}
	var claims claimSet
	if err == nil {
		claims, err = c.withUserInfo(ctx, metadata, tokens, idToken, idToken.text("sub"))
	}
	if err != nil {
		return session.Login{}, c.reportUnavailable(err)
	}
	return c.loginFor(idToken, claims, tokens.RefreshToken)
}

// loginFor returns the login of a user whom the provider has authenticated.
func (c *Client) loginFor(idToken, claims claimSet, refreshToken string) (session.Login, error) {
	user, grant, err := c.grantFor(claims)
	if err != nil {
		c.provider.warn("rejected a user of an identity provider", err)
		return session.Login{}, ErrDenied()
	}
	identity := &session.ProviderIdentity{
		Issuer: c.provider.issuer, Subject: idToken.text("sub"), SID: idToken.text("sid"),
	}
	// A login without auth_time is not recent: the user can remove max_age and prompt from the provider's URL.
	login := &session.ProviderLogin{ProviderGrant: grant, RevalidateIn: grant.ValidFor, AuthAge: maxProviderAuthAge}
	if seconds, found := idToken["auth_time"].(float64); found {
		login.AuthAge = c.provider.config.Now().Sub(time.Unix(int64(seconds), 0))
	}
	if refreshToken == "" {
		c.provider.warn("a session cannot be revalidated, and ends within oidc.max_outage",
			errors.New("the provider issued no refresh token: allow that grant, or add offline_access to scopes"))
	} else {
		login.Tokens = c.seal(refreshPurpose(user), identity.Subject, refreshToken)
		login.RevalidateIn = c.provider.config.RevalidationInterval
	}
	return session.Login{User: user, Policy: c.login.Policy, Identity: identity, Provider: login}, nil
}
