package pages

import (
	"errors"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// Page names, which are also template names. Requestable pages are also operations in metrics.
const (
	pageLogin   = "login"
	pageLogout  = "logout"
	pageDevices = "devices"
	pageMessage = "message" // the error page
)

// view is the data passed to the templates.
type view struct {
	Page    string
	Paths   paths
	Problem *problem // why the request failed; nil = no error

	User     string // the logged-in user, or the name entered
	LoggedIn bool
	Again    bool   // the user must reauthenticate
	ReturnTo string // redirect target after login; "" = the site's home page

	Devices, Programs []device
	More              bool // the lists are truncated
	Ended             bool // a session was just revoked
}

func (p *pages) view(page string) view { return view{Page: page, Paths: p.paths} }

// problem is an error as the templates see it.
type problem struct {
	Code string // a session.Code, or one of the kinds below
	Wait span   // time until a retry can succeed
}

// Problem kinds group error codes that users need not distinguish.
const (
	problemWrong       = "wrong"       // name or password; which one is never revealed
	problemCrossOrigin = "other_site"  // the form may be cross-origin
	problemUnavailable = "unavailable" // temporary failure; nothing was changed
	problemUnknown     = "unknown"     // the outcome is unknown
	problemRejected    = "rejected"    // the user cannot fix it
)

func problemOf(public *session.Error) *problem {
	p := &problem{Wait: spanOf(public.RetryAfter)}
	if public.RetryAfter > time.Minute { // round up
		p.Wait = spanOf(public.RetryAfter + time.Minute - 1)
	}
	switch public.Code {
	case session.CodeUnauthenticated:
		p.Code = problemWrong
	case session.CodeNoQuorum, session.CodeUnavailable, session.CodeOverloaded, session.CodeTooStale,
		session.CodeOutOfMemory:
		p.Code = problemUnavailable
	case session.CodeOutcomeUnknown, session.CodeIndexTimeout, session.CodeInternal:
		p.Code = problemUnknown
	case session.CodeThrottled, session.CodeSessionLimit, session.CodeConflict:
		p.Code = string(public.Code)
	default:
		p.Code = problemRejected
		if public.Field == fieldOrigin {
			p.Code = problemCrossOrigin
		}
		if public.Field == "user" || public.Field == "password" { // not a valid name or password
			p.Code = problemWrong
		}
	}
	return p
}

// failure is an error together with the page to render again.
type failure struct {
	view view
	err  error
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// defaultRetryAfter is the Retry-After value, in seconds, for a 503 that specifies none.
const defaultRetryAfter = "2"

// fail renders an error, on the originating page if it is known.
func (p *pages) fail(f protocol.Failure) protocol.Response {
	v := p.view(pageMessage)
	var failed *failure
	if errors.As(f.Err, &failed) {
		v = failed.view
	}
	v.Problem = problemOf(f.Public)
	r := p.templates.render(f.Status, v)
	switch {
	case f.Status == http.StatusUnauthorized:
		r.Header.Set("WWW-Authenticate", `Bearer realm="hydrastore"`) // does not trigger a browser prompt
	case f.Status == http.StatusServiceUnavailable && f.Public.RetryAfter == 0:
		r.Header.Set("Retry-After", defaultRetryAfter)
	}
	return r
}

// span is a duration expressed in its largest unit only. The zero value means none.
type span struct{ Days, Hours, Minutes, Seconds int }

func spanOf(d time.Duration) span {
	const day = 24 * time.Hour
	switch {
	case d >= day:
		return span{Days: int(d / day)}
	case d >= time.Hour:
		return span{Hours: int(d / time.Hour)}
	case d >= time.Minute:
		return span{Minutes: int(d / time.Minute)}
	case d > 0:
		return span{Seconds: int((d + time.Second - 1) / time.Second)}
	}
	return span{}
}
