package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	pageLogin  = "login"
	pageLogout = "logout"

	// sessionLabel is the label of an admin's console session.
	sessionLabel = "Console"
)

// loginView is the template data for the login page.
type loginView struct {
	User      string
	ReturnTo  string
	Problem   string
	Attempt   string // idempotency key of a login with an unknown outcome; "" = none
	AskCode   bool   // the user needs a second factor
	Again     bool   // a change requires a recent login
	Providers []providerButton
}

// handleLogin handles the login page and its form.
func (c *console) handleLogin(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	v, err := parseRequest(r)
	if err != nil {
		return protocol.Response{}, &errorWithRequest{request: v, err: err}
	}
	to := formReturnPath(v.form)
	view := loginView{User: v.form.Get("user"), ReturnTo: to, Again: v.form.Has("again"), Providers: c.providerButtons()}
	if r.Method != http.MethodPost {
		if err := c.service.Ready(false); err != nil { // fail before the user types a password
			return protocol.Response{}, &errorWithRequest{request: v, login: &view, err: err}
		}
		if view.Problem = setupErrorText(r.SetupError); view.Problem == "" && view.Again {
			view.Problem = "Changes require a recent login, so nothing was changed. Log in to return to the form."
		}
		return c.templates.render(http.StatusOK, v.templateData(pageLogin, view), false), nil
	}
	attempt := cmp.Or(v.form.Get("attempt"), rand.Text())
	issued, err := c.logInAdmin(ctx, v, contract.Credentials{User: view.User, Password: v.form.Get("password")}, attempt)
	if err != nil {
		view.AskCode = v.form.Has("code") || errors.Is(err, contract.ErrSecondFactorRequired())
		if session.CodeOf(err) == session.CodeOutcomeUnknown {
			view.Attempt = attempt
		}
		return protocol.Response{}, &errorWithRequest{request: v, login: &view, err: err}
	}
	resp := redirect(pageLogin, to)
	setCookie(resp.Header, issued.Key.Reveal())
	return resp, nil
}

// setupErrorText describes a setup error. The form stays, because an admin may need the console during the repair.
func setupErrorText(setup protocol.SetupError) string {
	switch setup {
	case protocol.PlainHTTP:
		return "Browsers cannot log in over plain HTTP. Open the console with https:// or on localhost."
	case protocol.UntrustedProxy:
		return "The proxy in front of the console is missing from api.trusted_proxies. The node's log has its address."
	}
	return ""
}

// logInAdmin logs an admin in. For a non-admin it creates no session, so a session limit cannot evict that user's
// existing sessions. Repeating an attempt does not create a second session.
func (c *console) logInAdmin(
	ctx context.Context, req *adminRequest, given contract.Credentials, attempt string,
) (session.IssuedSession, error) {
	caller := req.Call
	caller.Key, caller.Credentials = session.Key{}, &given
	known, err := c.service.Identify(ctx, caller)
	if prompt, ok := errors.AsType[*contract.SecondFactorPrompt](err); ok { // the login below verifies the code
		known.Roles, err = prompt.Roles, nil
	}
	if err != nil {
		return session.IssuedSession{}, err
	}
	if err := requireConsoleRole(known.Roles); err != nil {
		return session.IssuedSession{}, err
	}
	return c.createSession(ctx, req, session.Login{
		User: given.User, Password: given.Password, IdempotencyKey: attempt,
		SecondFactor: session.SecondFactorProof{Code: req.form.Get("code")},
	})
}

// createSession logs in a user whose roles admit them to the console, and stores the key in req.
func (c *console) createSession(
	ctx context.Context, req *adminRequest, login session.Login,
) (session.IssuedSession, error) {
	login.Label = sessionLabel
	issued, err := c.service.Login(ctx, req.Call, login)
	if err != nil {
		return issued, err
	}
	req.Key = issued.Key
	return issued, c.revokeIfDeviceBindingRequired(ctx, req, issued.Policy)
}

// revokeIfDeviceBindingRequired revokes the new session if its policy requires device binding. The console does not
// support it, so the session would expire within a minute.
//
// Other errors are ignored so that the browser still gets the key; otherwise the session would be orphaned. If the
// quorum was lost after the login, the next page reports that.
func (c *console) revokeIfDeviceBindingRequired(ctx context.Context, req *adminRequest, name string) error {
	local := req.Call
	local.Consistency = contract.Local
	policy, err := c.service.GetPolicy(ctx, local, name)
	if err != nil || policy.DeviceBound != session.DeviceRequire {
		return nil //nolint:nilerr // see above
	}
	_, _ = c.service.Logout(ctx, req.Call) // if this fails, the policy expires the session
	return session.Errorf(session.CodeForbidden, "the policy %s requires sessions that are bound to a device, which the "+
		"console does not support. Give this admin another policy", name)
}

// logOut ends the admin's console session.
func (c *console) logOut(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	if r.Method != http.MethodPost {
		return redirect(pageLogout, Path), nil
	}
	v, err := parseRequest(r)
	var atProvider idp.Logout
	if err == nil && !v.Key.IsZero() {
		atProvider = c.providerLogout(ctx, r, v)
		_, err = c.service.Logout(ctx, v.Call)
	}
	if err != nil {
		return protocol.Response{}, &errorWithRequest{request: v, err: err}
	}
	resp := c.loggedOut(ctx, v, atProvider)
	resp.Operation = pageLogout
	setCookie(resp.Header, "")
	return resp, nil
}
