package idp

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/oauth2"
)

// The kinds of a provider's negative responses. Any other error is an outage.
var (
	// errRefused means that the provider rejects a code, or the tokens of one user.
	errRefused = errors.New("refused")
	// errClientRejected means that the provider rejects Hydrastore as its client. It says nothing about the user.
	errClientRejected = errors.New("the identity provider rejects the client: check client_id, the client secret and " +
		"the client's grant types")
	// errNoResponse means that a request was sent, and timed out or lost its connection.
	errNoResponse = errors.New("no response")
	// errProviderDown means that the provider has not processed an authorization code.
	errProviderDown = errors.New("the provider is down")
)

// isProviderDown reports whether a request failed regardless of its content. A forged code may cause other server
// errors, and timeouts.
func isProviderDown(err error) bool {
	if failed, ok := errors.AsType[*serverError](err); ok {
		return failed.status == http.StatusServiceUnavailable
	}
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

// isUnanswered reports whether a request has lost its response, or has timed out at any stage.
func isUnanswered(err error) bool {
	failed, ok := errors.AsType[net.Error](err)
	hasTimedOut := ok && failed.Timeout()
	return hasTimedOut || errors.Is(err, errNoResponse)
}

// redactRequestError describes a failed request without the response's body, which may repeat a token.
func redactRequestError(endpoint string, err error) error {
	if rejected, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return classifyTokenError(rejected)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("request the %s endpoint: %w", endpoint, failed)
	}
	return fmt.Errorf("the %s endpoint returned an error or a malformed response", endpoint)
}

// tokenError is a response of the token endpoint below status 500 that contains no tokens.
type tokenError struct {
	status int
	code   string // RFC 6749, section 5.2; "" = none
	kind   error  // errRefused, errClientRejected or nil
}

func (e *tokenError) Error() string {
	text := fmt.Sprintf("the token endpoint returned status %d and the error %.32q", e.status, e.code)
	if e.kind == nil {
		return text
	}
	return e.kind.Error() + ": " + text
}

func (e *tokenError) Unwrap() error { return e.kind }

// isBare reports whether the response looks like a refusal, but does not say what it refuses.
func (e *tokenError) isBare() bool { return errors.Is(e.kind, errRefused) && e.code == "" }

// tokenRefusals are the descriptions with which Gitea 1.25 refuses an expired or replaced refresh token. Their code is
// unauthorized_client, as for a wrong secret.
var tokenRefusals = []string{"unable to parse refresh token", "token was already used"}

// classifyTokenError finds the kind of an error response. Few providers keep to invalid_grant for a refusal: Dex sends
// invalid_request, Entra ID interaction_required, and Glewlwyd an empty body. So every rejection is a refusal, unless
// it is about the client, is temporary, or comes from a gateway in front of the provider.
func classifyTokenError(r *oauth2.RetrieveError) *tokenError {
	e := &tokenError{status: r.Response.StatusCode, code: r.ErrorCode}
	if e.code == "invalid_grant" || slices.Contains(tokenRefusals, r.ErrorDescription) {
		e.kind = errRefused
		return e
	}
	switch e.code {
	case "invalid_client", "unauthorized_client", "unsupported_grant_type", "invalid_scope":
		e.kind = errClientRejected
		return e
	case "temporarily_unavailable", "server_error", "slow_down":
		return e
	}
	switch e.status {
	case http.StatusUnauthorized:
		e.kind = errClientRejected
	case http.StatusBadRequest:
		if !isHTML(r.Response.Header) || len(r.Body) == 0 {
			e.kind = errRefused
		}
	case http.StatusOK, http.StatusForbidden:
		if e.code != "" {
			e.kind = errRefused
		}
	}
	return e
}

func isHTML(header http.Header) bool {
	kind, _, _ := mime.ParseMediaType(header.Get("Content-Type"))
	return kind == "text/html"
}

// userInfoTransport turns the negative responses of the UserInfo endpoint into errors, because go-oidc reports them
// only as text.
type userInfoTransport struct{ transport boundedTransport }

// RoundTrip implements http.RoundTripper.
func (t userInfoTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	b := t.transport.fetch(r)
	switch {
	case b.err != nil:
	case b.status == http.StatusOK:
		if isHTML(b.header) && !json.Valid(b.body) && t.requiresToken(r) {
			b.err = fmt.Errorf("%w with a page in place of the claims", errRefused)
		}
	case refusesAccessToken(b):
		b.err = fmt.Errorf("%w with status %d", errRefused, b.status)
	default:
		b.err = fmt.Errorf("status %d", b.status)
	}
	return b.RoundTrip(r)
}

// requiresToken reports whether the endpoint rejects r without its token. If so, a page in response to r is about the
// user, like Gitea's for a disabled one. A gateway's maintenance page is the same for all requests.
func (t userInfoTransport) requiresToken(r *http.Request) bool {
	anonymous := r.Clone(r.Context())
	anonymous.Header.Del("Authorization")
	return t.transport.fetch(anonymous).status == http.StatusUnauthorized
}

// refusesAccessToken reports whether a response rejects the user of a new access token (RFC 6750, section 3.1).
func refusesAccessToken(b bufferedResponse) bool {
	switch b.status {
	case http.StatusUnauthorized:
		return true
	case http.StatusBadRequest, http.StatusForbidden:
		fromGateway := isHTML(b.header) && len(b.body) > 0
		return !fromGateway && !strings.Contains(b.header.Get("WWW-Authenticate"), "insufficient_scope")
	}
	return false
}
