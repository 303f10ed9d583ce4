package pages

import (
	"errors"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// The pages, by the names of their templates. Those that people ask for are also the operations in metrics.
const (
	pageLogin   = "login"
	pageLogout  = "logout"
	pageDevices = "devices"
	pageMessage = "message" // nothing but what went wrong
)

// view is what the templates get.
type view struct {
	Page    string
	Paths   paths
	Problem *problem // why something was not done; nil = all is well

	User     string // who is logged in, or wants to be
	LoggedIn bool
	Again    bool   // the user must prove anew who it is
	ReturnTo string // where a log-in leads; "" = to the site's first page

	Devices, Programs []device
	More              bool // there are more than are shown
	Ended             bool // something was ended just now
}

func (p *pages) view(page string) view { return view{Page: page, Paths: p.paths} }

// problem is what went wrong.
type problem struct {
	Code string // a session.Code, or one of the kinds below
	Wait span   // before it helps to try again
}

// Kinds of problems that are one to people, whatever their codes.
const (
	problemWrong       = "wrong"       // name or password; which of them is never said
	problemOtherSite   = "other_site"  // the form may be another site's
	problemUnavailable = "unavailable" // the node cannot tell at the moment, and has done nothing
	problemUnknown     = "unknown"     // it may or may not have been done
	problemRefused     = "refused"     // and nobody who reads this can change it
)

func problemOf(shown *session.Error) *problem {
	p := &problem{Wait: spanOf(shown.RetryAfter)}
	if shown.RetryAfter > time.Minute { // never too early
		p.Wait = spanOf(shown.RetryAfter + time.Minute - 1)
	}
	switch shown.Code {
	case session.CodeUnauthenticated:
		p.Code = problemWrong
	case session.CodeNoQuorum, session.CodeUnavailable, session.CodeOverloaded, session.CodeTooStale,
		session.CodeOutOfMemory:
		p.Code = problemUnavailable
	case session.CodeOutcomeUnknown, session.CodeIndexTimeout, session.CodeInternal:
		p.Code = problemUnknown
	case session.CodeThrottled, session.CodeSessionLimit, session.CodeConflict:
		p.Code = string(shown.Code)
	default:
		p.Code = problemRefused
		if shown.Field == fieldOrigin {
			p.Code = problemOtherSite
		}
		if shown.Field == "user" || shown.Field == "password" { // no user could have such a one
			p.Code = problemWrong
		}
	}
	return p
}

// failure is an error that a page can tell of: it shows itself again.
type failure struct {
	view view
	err  error
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// retryAfter is told with a 503 that names no time of its own, in seconds.
const retryAfter = "2"

// fail shows what went wrong, on the page where it did if that is known.
func (p *pages) fail(f protocol.Failure) protocol.Response {
	v := p.view(pageMessage)
	var failed *failure
	if errors.As(f.Err, &failed) {
		v = failed.view
	}
	v.Problem = problemOf(f.Shown)
	r := p.templates.show(f.Status, v)
	switch {
	case f.Status == http.StatusUnauthorized:
		r.Header.Set("WWW-Authenticate", `Bearer realm="hydrastore"`) // which makes no browser ask
	case f.Status == http.StatusServiceUnavailable && f.Shown.RetryAfter == 0:
		r.Header.Set("Retry-After", retryAfter)
	}
	return r
}

// span is a time that passes, in its largest unit alone; all 0 = none.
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
