package console

import (
	"errors"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// pageProblem shows nothing but what went wrong.
const pageProblem = "problem"

// failure is an error with what is known of who meets it.
type failure struct {
	visit *visit
	login *loginView // the log-in form, which shows itself again; nil = another page has failed
	err   error
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// problemView is what the page gets that tells of a failure.
type problemView struct {
	Title, Text string
	Back        string // the page to go on with
	Again       bool   // that is the page that has failed
	Cluster     bool   // the page of the cluster may say more
}

func problemOf(f protocol.Failure, v *visit) problemView {
	shown := problemView{
		Title: "Not done", Text: textOf(f.Shown), Back: returnPath(v.form),
		Cluster: f.Status == http.StatusServiceUnavailable,
	}
	switch {
	case v.here == "":
	case shown.Cluster:
		shown.Title, shown.Back, shown.Again = "The cluster cannot answer now", v.here, true
	default:
		shown.Title = "This page cannot be shown"
	}
	return shown
}

// fail tells what went wrong.
func (c *console) fail(f protocol.Failure) protocol.Response {
	failed := &failure{visit: &visit{}}
	errors.As(f.Err, &failed)
	var answer protocol.Response
	if failed.login != nil {
		failed.login.Problem = loginProblem(f.Shown)
		answer = c.templates.show(f.Status, failed.visit.frame(pageLogin, *failed.login), false)
	} else {
		shown := failed.visit.frame(pageProblem, problemOf(f, failed.visit))
		answer = c.templates.show(f.Status, shown, failed.visit.part)
	}
	if f.Status == http.StatusUnauthorized {
		answer.Header.Set("WWW-Authenticate", `Bearer realm="hydrastore"`) // which makes no browser ask
	}
	return answer
}

// loginProblem is textOf for those who cannot look at the cluster's page, because they are not logged in yet.
func loginProblem(e *session.Error) string {
	switch e.Code {
	case session.CodeNoQuorum:
		return "Nobody can log in now, because no majority of the servers answers. This shows on a server's own machine " +
			"which ones are missing: `hydrastore cluster members --socket PATH`"
	case session.CodeOutcomeUnknown:
		return "The answer did not come in time. Log in again: that makes no second session."
	}
	return textOf(e)
}

// textOf says what went wrong, and what to do.
func textOf(e *session.Error) string {
	switch e.Code {
	case session.CodeUnauthenticated:
		return "The name or the password is not right."
	case session.CodeThrottled:
		return "Too many wrong passwords. Try again in " + spanText(e.RetryAfter+time.Second-1) + "."
	case session.CodeNoQuorum:
		return "No majority of the servers answers."
	case session.CodeOutcomeUnknown, session.CodeIndexTimeout:
		return "The answer did not come in time. The change may have been done: look before you try again."
	case session.CodeInternal:
		return "Something went wrong in this server. Its log has the reason."
	case session.CodeForbidden:
		if e.Field == "" && e.Message == session.ErrNeedsRole(session.RoleAdmin).Message {
			return "The console is for admins, and this user has no role admin."
		}
	}
	return sentence(e.Message)
}
