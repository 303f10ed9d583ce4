package console

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// pageProblem is the error page.
const pageProblem = "problem"

// errorWithRequest is an error together with the request that caused it.
type errorWithRequest struct {
	request *adminRequest
	login   *loginView // the login form to render again; nil for other pages
	err     error
}

func (e *errorWithRequest) Error() string { return e.err.Error() }
func (e *errorWithRequest) Unwrap() error { return e.err }

// errorView is the template data for the error page.
type errorView struct {
	Title, Text string
	Back        string // the page to continue with
	Again       bool   // Back is the page that failed
	Cluster     bool   // link to the cluster page
}

func newErrorView(f protocol.Failure, req *adminRequest) errorView {
	view := errorView{
		Title: "Request failed", Text: errorText(f.Public), Back: formReturnPath(req.form),
		Cluster: f.Status == http.StatusServiceUnavailable,
	}
	switch {
	case req.pageURL == "":
	case view.Cluster:
		view.Title = "The cluster is unavailable"
		view.Back = req.pageURL
		view.Again = true
	default:
		view.Title = "This page cannot be shown"
	}
	return view
}

// errorResponse renders an error.
func (c *console) errorResponse(f protocol.Failure) protocol.Response {
	failed := &errorWithRequest{request: &adminRequest{}}
	errors.As(f.Err, &failed)
	var resp protocol.Response
	switch form := failed.request.rejectedForm; {
	case form != nil:
		form.Problem = formErrorText(f.Public, form.Fields)
		resp = c.templates.render(f.Status, failed.request.templateData(pageForm, *form), false)
	case failed.login != nil:
		failed.login.Problem = loginErrorText(f.Public)
		resp = c.templates.render(f.Status, failed.request.templateData(pageLogin, *failed.login), false)
	default:
		view := failed.request.templateData(pageProblem, newErrorView(f, failed.request))
		resp = c.templates.render(f.Status, view, failed.request.partial)
	}
	if f.Status == http.StatusUnauthorized {
		resp.Header.Set("WWW-Authenticate", `Bearer realm="hydrastore"`) // does not trigger a browser prompt
	}
	return resp
}

// formErrorText is errorText with the label of the field that the error refers to.
func formErrorText(e *session.Error, fields []formField) string {
	if e.Code == session.CodeVersionMismatch {
		return "Nothing was saved, because another change came first. The form now has the current values."
	}
	for _, f := range fields {
		if f.Name == e.Field && f.Label != "" {
			return f.Label + ": " + strings.TrimSuffix(e.Message, ".") + "."
		}
	}
	return errorText(e)
}

// loginErrorText is errorText for the login page, whose reader cannot open the cluster page yet.
func loginErrorText(e *session.Error) string {
	switch {
	case errors.Is(e, contract.ErrSecondFactorRequired()):
		return "This account has a second factor. Enter the password again, together with a code."
	case errors.Is(e, contract.ErrWrongSecondFactor()):
		return "The code is incorrect or was already used."
	case errors.Is(e, contract.ErrEnrollmentRequired()):
		return capitalizeAndAddPeriod(e.Message)
	}
	switch e.Code {
	case session.CodeNoQuorum:
		return "Login is unavailable, because a majority of the servers is unreachable. To see which ones, run this on a server: `hydrastore cluster members --socket PATH`"
	case session.CodeOutcomeUnknown:
		return "The request timed out. Log in again: this does not create a second session."
	}
	return errorText(e)
}

// errorText explains an error and what to do about it.
func errorText(e *session.Error) string {
	switch e.Code {
	case session.CodeUnauthenticated:
		return "The name or password is incorrect."
	case session.CodeThrottled:
		return "Too many failed attempts. Try again in " + formatDuration(e.RetryAfter+time.Second-1) + "."
	case session.CodeNoQuorum:
		return "A majority of the servers is unreachable."
	case session.CodeOutcomeUnknown, session.CodeIndexTimeout:
		if !errors.Is(e, contract.ErrPartlyApplied) { // whose message says what was applied
			return "The request timed out. The change may have been applied: check before you try again."
		}
	case session.CodeInternal:
		return "Internal error. See the server log for the cause."
	}
	return capitalizeAndAddPeriod(e.Message)
}
