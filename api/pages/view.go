package pages

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Page names, which are also template names. For pages that have a URL, they are also the operation label in metrics.
const (
	pageLogin     = "login"
	pageLogout    = "logout"
	pageDevices   = "devices"
	pageForbidden = "forbidden"
	pagePassword  = "password"
	pageMessage   = "message" // the error page
	pageHandoff   = "handoff" // the redirects between a site and the login host; it has no template

	pageSiteKey = "key"
	pageUser    = "user" // JSON; it has no template

	pageFactors       = "factors"
	pagePrompt        = "prompt" // asks for an enrolled or a new second factor
	pageRecoveryCodes = "recovery"
	pageSetup         = "setup" // opened by a setup link
)

// pageView is the data passed to the templates.
type pageView struct {
	Page    string
	Paths   pagePaths
	Problem *errorView // why the request failed; nil = no error

	User     string // the logged-in user, or the name entered
	LoggedIn bool
	Again    bool   // the user must reauthenticate
	ReturnTo string // redirect target after login; "" = the site's home page
	// AtLoginURL is true if a redirect led the browser to the login page. The form then has no action, so that the
	// browser keeps the fragment of the requested URL, which the server never sees.
	AtLoginURL bool

	Permanent bool // another login would fail in the same way

	Organization string // "" = not configured
	Site         string // the host that the login is for; "" = unknown
	AtLoginHost  bool   // the host has no site behind it

	Providers               []providerButton // the identity providers to offer
	NoPassword              bool             // the user can log in only at an identity provider
	OfferRemember, Remember bool             // "remember me" is offered, and checked
	HasPassword             bool             // the user logged in with a password that the cluster stores
	Changed                 bool             // the password was just changed

	Prompt        promptView
	Factors       contract.SecondFactorList
	RecoveryCodes []string
	SiteKey       siteKeyView
	Setup         setupView

	Devices, Programs []deviceRow
	More              bool // the lists are truncated
	Ended             bool // a session was just revoked
}

func (p *pageHandler) newView(page string) pageView {
	return pageView{
		Page: page, Paths: p.paths, Organization: p.organization, Providers: p.providerButtons(""),
		NoPassword: p.loginProvider != nil, OfferRemember: p.rememberMe > 0,
	}
}

// errorView is an error as the templates see it.
type errorView struct {
	Code   string          // a session.Code, or one of the kinds below
	Wait   roundedDuration // time until a retry can succeed
	Detail string          // the service's explanation, for the codes that need one
}

// Problem kinds group error codes that users need not distinguish.
const (
	problemWrong       = "wrong"        // wrong user name or password; the page never reveals which
	problemCrossOrigin = "other_site"   // the form may be cross-origin
	problemPasswordSet = "password_set" // problemUnavailable after a setup link has set the password
	problemUnavailable = "unavailable"  // temporary failure; nothing was changed
	problemUnknown     = "unknown"      // the outcome is unknown
	problemRejected    = "rejected"     // the user cannot fix it
	// These two are also the Field of their errors.
	problemUnknownSite = "unknown_site" // the login host does not know the site
	problemHandoff     = "handoff"      // the code from the login host is invalid in this browser
	// These concern a password change.
	problemCurrentPassword  = "current_password"
	problemRepeatedPassword = "repeated_password"
	problemNewPassword      = "new_password"
)

// providerProblems returns the problem kinds of a login through an identity provider.
func providerProblems() []string {
	return []string{idp.FieldUnavailable, idp.FieldExpired, idp.FieldDenied}
}

func newErrorView(publicErr *session.Error) *errorView {
	p := &errorView{Wait: roundDuration(publicErr.RetryAfter)}
	if publicErr.RetryAfter > time.Minute { // round up
		p.Wait = roundDuration(publicErr.RetryAfter + time.Minute - 1)
	}
	if slices.Contains(providerProblems(), publicErr.Field) {
		p.Code = publicErr.Field
		return p
	}
	switch publicErr.Field {
	case session.FieldCode, contract.FieldPendingLogin, contract.FieldSecondFactor, contract.FieldEnrollment,
		contract.FieldSetupLink, contract.FieldPin, idp.FieldPermanent:
		return &errorView{Code: publicErr.Field, Detail: publicErr.Message}
	}
	switch publicErr.Code {
	case session.CodeUnauthenticated:
		p.Code = problemWrong
	case session.CodeNoQuorum, session.CodeUnavailable, session.CodeOverloaded, session.CodeTooStale,
		session.CodeOutOfMemory:
		p.Code = problemUnavailable
	case session.CodeOutcomeUnknown, session.CodeIndexTimeout, session.CodeInternal:
		p.Code = problemUnknown
	case session.CodeThrottled, session.CodeSessionLimit, session.CodeConflict:
		p.Code = string(publicErr.Code)
	default:
		p.Code = problemRejected
		if publicErr.Field == fieldOrigin {
			p.Code = problemCrossOrigin
		}
		if publicErr.Field == problemUnknownSite || publicErr.Field == problemHandoff {
			p.Code = publicErr.Field
		}
		if publicErr.Field == "user" || publicErr.Field == "password" { // not a valid name or password
			p.Code = problemWrong
		}
	}
	return p
}

// pageError is an error together with the page to render again.
type pageError struct {
	view pageView
	err  error
}

func (e *pageError) Error() string { return e.err.Error() }
func (e *pageError) Unwrap() error { return e.err }

// bearerChallenge is the WWW-Authenticate of a 401. It does not trigger a browser prompt.
const bearerChallenge = `Bearer realm="hydrastore"`

// defaultRetryAfter is the Retry-After value, in seconds, for a 503 that specifies none.
const defaultRetryAfter = "2"

// errorResponse renders an error, on the originating page if it is known.
func (p *pageHandler) errorResponse(f protocol.Failure) protocol.Response {
	v := p.newView(pageMessage)
	if failed, ok := errors.AsType[*pageError](f.Err); ok {
		v = failed.view
	}
	if v.Problem == nil {
		v.Problem = newErrorView(f.Public)
	}
	r := p.templates.render(f.Status, v)
	switch {
	case f.Status == http.StatusUnauthorized:
		r.Header.Set("WWW-Authenticate", bearerChallenge)
	case f.Status == http.StatusServiceUnavailable && f.Public.RetryAfter == 0:
		r.Header.Set("Retry-After", defaultRetryAfter)
	}
	return r
}

// roundedDuration is a duration expressed in its largest unit only. The zero value means none.
type roundedDuration struct{ Days, Hours, Minutes, Seconds int }

func roundDuration(d time.Duration) roundedDuration {
	const day = 24 * time.Hour
	switch {
	case d >= day:
		return roundedDuration{Days: int(d / day)}
	case d >= time.Hour:
		return roundedDuration{Hours: int(d / time.Hour)}
	case d >= time.Minute:
		return roundedDuration{Minutes: int(d / time.Minute)}
	case d > 0:
		return roundedDuration{Seconds: int((d + time.Second - 1) / time.Second)}
	}
	return roundedDuration{}
}
