package idp

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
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
	// FieldUnavailable means that the provider is unreachable. The log has the cause.
	FieldUnavailable = "provider_unavailable"
	// FieldExpired means that the callback belongs to no open attempt of this browser.
	FieldExpired = "provider_expired"
	// FieldDenied means that the user has cancelled the login, or that the provider or an admin does not admit them.
	FieldDenied = "provider_denied"
	// FieldPermanent means that another attempt would fail in the same way. The message names the cause.
	FieldPermanent = "provider_permanent"
)

func errExpired() error {
	return &session.Error{Code: session.CodeInvalid, Field: FieldExpired,
		Message: "this login has expired, was already used, or was started in another browser. Log in again"}
}

// ErrDenied rejects a user whom the provider or an admin does not admit.
func ErrDenied() error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldDenied,
		Message: "the login was cancelled, or this account may not log in here"}
}

// reportUnavailable logs the cause, and returns an error without it.
func (c *Client) reportUnavailable(cause error) error {
	if !errors.Is(cause, context.Canceled) { // a browser that has left says nothing about the provider
		c.provider.warn("a login through an identity provider failed; check the provider and oidc.issuers", cause)
	}
	return &session.Error{Code: session.CodeUnavailable, Field: FieldUnavailable,
		Message: "the identity provider is unavailable or misconfigured. Try again later"}
}

func errPermanent(cause string) error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldPermanent, Message: cause}
}

// IsPermanent reports whether an error of Finish, or of the login that follows it, would recur in another attempt.
func IsPermanent(err error) bool {
	e, ok := errors.AsType[*session.Error](err)
	return ok && (e.Field == FieldPermanent || e.Field == contract.FieldPin)
}

// reportMisconfigured logs a cause that only an operator can remove, and returns it to the user.
func (c *Client) reportMisconfigured(cause error) error {
	c.provider.warn("logins through an identity provider fail; check its client and oidc.issuers", cause)
	return errPermanent(cause.Error())
}

// reject records that a user whom the provider has authenticated gets no session, and returns the error for them.
func (c *Client) reject(l contract.RejectedLogin, why *rejection) error {
	l.Reason = why.reason
	c.provider.config.ReportRejection(l)
	c.provider.warn("rejected a user of an identity provider", errors.New(why.cause),
		slog.String("user", l.User), slog.String("subject", l.Subject))
	return errPermanent(why.cause)
}

// RejectAtConsole records that the login, a result of Finish for r, has no role that opens the console. It returns the
// error for the user.
func (c *Client) RejectAtConsole(r *protocol.Request, login session.Login) error {
	rejected := contract.RejectedLogin{User: login.User, Subject: login.Identity.Subject, Address: r.Call.Address}
	return c.reject(rejected, &rejection{contract.RejectedNoConsoleRole,
		"the console requires a role that group_roles and user_roles do not give this account"})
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
func (c *Client) Start(
	ctx context.Context, r *protocol.Request, a Attempt, header http.Header,
) (location string, err error) {
	origin, err := url.Parse(cmp.Or(a.Origin, r.Header.Get("Origin")))
	site, isSite := r.Call.Audience.Site()
	if err != nil || !isHTTPSOrLoopback(origin) || (isSite && !strings.EqualFold(origin.Hostname(), site)) {
		return "", session.Invalid("Origin", "must be this host, with https://")
	}
	// Not cachedMetadata: if the provider has gone down since, the user should get our error page, not the browser's.
	metadata, err := c.provider.discover(ctx)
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
	sealed := c.seal(attemptPurpose(r, a.CallbackPath),
		state, nonce, verifier, redirectURI, expiry, strconv.FormatBool(a.Reauthenticate), a.ReturnTo)
	addAttemptCookie(r, header, base64.RawURLEncoding.EncodeToString(sealed))
	options := []oauth2.AuthCodeOption{
		oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier),
		oauth2.SetAuthURLParam("max_age", strconv.Itoa(int(maxProviderAuthAge.Seconds()))),
	}
	for name, value := range c.login.AuthorizationParameters {
		options = append(options, oauth2.SetAuthURLParam(name, value))
	}
	if a.Reauthenticate && c.login.ReauthenticationPrompt != "" {
		options = append(options, oauth2.SetAuthURLParam("prompt", c.login.ReauthenticationPrompt))
	}
	return c.oauthConfig(metadata, redirectURI).AuthCodeURL(state, options...), nil
}

// EndAttempt adds the header that deletes the cookie of the attempt whose callback is r.
func (c *Client) EndAttempt(r *protocol.Request, callbackPath string, header http.Header) {
	query, _ := protocol.ParseForm(r.Query) // Finish rejects a malformed one
	if a, found := c.attemptOf(r, callbackPath, query.Get("state")); found {
		setAttemptCookie(header, a.cookieName, "", -1)
	}
}

// openAttempt is the content of an attempt's cookie.
type openAttempt struct{ cookieName, state, nonce, verifier, redirectURI, expiry, reauthenticate, returnTo string }

// attemptOf returns the unexpired attempt that r's browser has started with this state.
func (c *Client) attemptOf(r *protocol.Request, callbackPath, state string) (openAttempt, bool) {
	for _, cookie := range attemptCookies(r) {
		a := openAttempt{cookieName: cookie.Name}
		sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
		isAuthentic := err == nil && c.open(attemptPurpose(r, callbackPath), sealed,
			&a.state, &a.nonce, &a.verifier, &a.redirectURI, &a.expiry, &a.reauthenticate, &a.returnTo)
		if isAuthentic && subtle.ConstantTimeCompare([]byte(a.state), []byte(state)) == 1 {
			expiry, err := time.Parse(time.RFC3339, a.expiry)
			return a, err == nil && c.provider.config.Now().Before(expiry)
		}
	}
	return openAttempt{}, false
}

// configurationErrors are the errors of an authorization request that a retry repeats (RFC 6749, section 4.1.2.1).
var configurationErrors = []string{
	"invalid_request", "invalid_scope", "unauthorized_client", "unsupported_response_type",
}

// Finish handles r, the provider's redirect to the callback. It returns the argument for the service's Login, and
// Attempt.ReturnTo, which may also accompany an error. Errors: FieldExpired, FieldDenied, FieldPermanent,
// FieldUnavailable, session.CodeThrottled. Once it has sent the code, it returns only after the provider's response or
// Config.Timeout, even if ctx is done.
func (c *Client) Finish(
	ctx context.Context, r *protocol.Request, callbackPath string,
) (login session.Login, returnTo string, err error) {
	query, err := protocol.ParseForm(r.Query)
	a, found := c.attemptOf(r, callbackPath, query.Get("state"))
	otherIssuer := query.Has("iss") && query.Get("iss") != c.provider.issuer // RFC 9207
	switch code := query.Get("error"); {
	case err != nil || !found || otherIssuer:
		return login, "", errExpired()
	case code == "access_denied":
		return login, a.returnTo, ErrDenied()
	case slices.Contains(configurationErrors, code):
		return login, a.returnTo, c.reportMisconfigured(fmt.Errorf("the identity provider rejects the request with %s: "+
			"check scopes, authorization_parameters and the client's grant types", code))
	case code != "":
		return login, a.returnTo, c.reportUnavailable(fmt.Errorf("the provider returned the error %.32q", code))
	}
	login, err = c.redeemInTurn(ctx, a, query.Get("code"), r.Call.Address)
	return login, a.returnTo, err
}

// redeemInTurn returns the login for an authorization code, within the limits on the provider's requests. It returns
// the errors of Finish.
func (c *Client) redeemInTurn(ctx context.Context, a openAttempt, code string, from netip.Addr) (session.Login, error) {
	p := c.provider
	deadline := time.Now().Add(p.config.Timeout)
	waiting, endWait := context.WithDeadline(ctx, deadline)
	defer endWait()
	release, err := p.redemptions.acquire(waiting, from)
	if err != nil {
		return session.Login{}, c.reportUnavailable(err)
	}
	defer release()
	source := p.redemptions.sourceOf(from)
	if err := p.throttle.take(source, p.config.Now()); err != nil {
		p.warn("throttled a source of failed logins through an identity provider", nil, slog.String("source", source))
		return session.Login{}, err
	}
	// The provider keeps working if the browser leaves, so that must not free the slot.
	ctx, cancel := context.WithDeadline(context.WithoutCancel(contract.WithoutTurns(ctx)), deadline)
	defer cancel()
	slot := p.newResponseSlot(ctx, p.redemptions.ownerOf(from))
	defer slot.release()
	auth, err := c.redeemCode(slot.attachTo(ctx), a, code)
	if errors.Is(err, errProviderDown) {
		p.throttle.refund(source)
	}
	if err != nil { // also if the response got no slot, so that a flood of large ones is throttled
		p.redemptions.countFailure(from)
		return session.Login{}, c.reportRedemptionError(err)
	}
	login, err := c.loginFor(auth, from, a.reauthenticate == strconv.FormatBool(true))
	if err != nil {
		p.redemptions.countFailure(from)
		return login, err
	}
	p.throttle.refund(source)
	p.redemptions.countLogin(from, login.Identity.Subject)
	return login, nil
}

// reportRedemptionError converts an error of redeemCode to one of Finish.
func (c *Client) reportRedemptionError(err error) error {
	switch {
	case errors.Is(err, errCodeRefused):
		return errExpired()
	case errors.Is(err, errRefused):
		return ErrDenied()
	case errors.Is(err, errClientRejected):
		c.provider.warn("an identity provider rejected the client", err)
		return errPermanent(errClientRejected.Error())
	case errors.Is(err, errInvalidIDToken):
		return c.reportMisconfigured(err)
	}
	return c.reportUnavailable(err)
}

// authentication is what a provider has stated in exchange for an authorization code.
type authentication struct {
	idToken claimSet
	tokens  sessionTokens
	profile profile
}

// errCodeRefused means that an authorization code is wrong, used or expired.
var errCodeRefused = errors.New("the provider refused the code")

// redeemCode exchanges an authorization code for the user's tokens and claims. ctx must have a deadline.
func (c *Client) redeemCode(ctx context.Context, a openAttempt, code string) (auth authentication, err error) {
	metadata, err := c.provider.cachedMetadata(ctx)
	if err != nil {
		return auth, fmt.Errorf("%w: %w", errProviderDown, err)
	}
	response, err := c.requestTokens(ctx, metadata, a, code)
	if err != nil {
		return auth, err
	}
	if auth.idToken, err = c.idTokenClaims(ctx, metadata, response); err != nil {
		return auth, err
	}
	subject := auth.idToken.text("sub")
	if auth.idToken.text("nonce") != a.nonce || subject == "" || len(subject) > contract.MaxIdentityBytes {
		return auth, errors.New("the ID token is missing, has no valid sub, or belongs to another login (nonce)")
	}
	userInfo, err := c.userInfoClaims(ctx, metadata, response, subject)
	if err != nil {
		return auth, err
	}
	auth.tokens = sessionTokens{Subject: subject, RefreshToken: response.RefreshToken, RedirectURI: a.redirectURI}
	c.acceptIDToken(&auth.tokens, response, auth.idToken)
	auth.profile = c.currentProfile(&auth.tokens, userInfo)
	return auth, nil
}

func (c *Client) requestTokens(
	ctx context.Context, metadata *providerMetadata, a openAttempt, code string,
) (*oauth2.Token, error) {
	ctx = oidc.ClientContext(ctx, c.provider.uncached)
	response, err := c.oauthConfig(metadata, a.redirectURI).Exchange(ctx, code, oauth2.VerifierOption(a.verifier))
	if err == nil {
		return response, nil
	}
	if err = redactRequestError("token", err); errors.Is(err, errRefused) {
		c.provider.warn("an identity provider refused an authorization code", err)
		return nil, errCodeRefused
	}
	if isProviderDown(err) {
		return nil, fmt.Errorf("%w: %w", errProviderDown, err)
	}
	return nil, err
}

// authAge returns the time since the user authenticated at the provider.
func (c *Client) authAge(idToken claimSet) time.Duration {
	seconds := decodeClaim[float64](idToken["auth_time"])
	switch {
	case seconds > 0: // Glewlwyd sends 0 for an unknown time
		return c.provider.config.Now().Sub(time.Unix(int64(seconds), 0))
	case c.login.AuthTime == AuthTimeCallback:
		return 0
	}
	return maxProviderAuthAge // not recent: the user can remove max_age and prompt from the provider's URL
}

// loginFor returns the login of a user whom the provider has authenticated.
func (c *Client) loginFor(auth authentication, from netip.Addr, mustBeRecent bool) (session.Login, error) {
	user, grant, rejected := c.grantFor(auth.profile)
	age := c.authAge(auth.idToken)
	if rejected == nil && mustBeRecent && age > attemptLifetime+maxClockSkew {
		rejected = &rejection{contract.RejectedNoAuthTime, "a recent login is required, but the identity provider does " +
			"not report one in the claim auth_time; have it send that claim, or set auth_time: callback"}
	}
	if rejected != nil {
		attempt := contract.RejectedLogin{User: user, Subject: auth.tokens.Subject, Address: from}
		return session.Login{}, c.reject(attempt, rejected)
	}
	sealed, err := c.sealTokens(auth.tokens)
	if err != nil {
		return session.Login{}, c.reportMisconfigured(err)
	}
	isSecondFactor := func(method string) bool { return slices.Contains(c.login.SecondFactorAMR, method) }
	login := &session.ProviderLogin{
		ProviderGrant: grant, AuthAge: age, SecondFactor: slices.ContainsFunc(auth.idToken.texts("amr"), isSecondFactor),
		Tokens: sealed, SharesTokens: c.login.RefreshTokenPerUser, RevalidateIn: c.provider.config.RevalidationInterval,
	}
	if auth.tokens.RefreshToken == "" {
		c.provider.warn("a session cannot be revalidated, and ends within oidc.max_outage", errors.New(
			"the provider issued no refresh token: allow that grant, and see preset, scopes and authorization_parameters"))
		login.Unconfirmed, login.SharesTokens, login.RevalidateIn = true, false, grant.ValidFor
	}
	identity := &session.ProviderIdentity{
		Issuer: c.provider.issuer, Subject: auth.tokens.Subject, SID: auth.idToken.text("sid"),
	}
	return session.Login{User: user, Policy: c.login.Policy, Identity: identity, Provider: login}, nil
}
