package pages

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// accountHandler handles a request of a logged-in user. c has the key of the session current.
type accountHandler func(
	ctx context.Context, c contract.Call, current session.CheckResult, form url.Values,
) (protocol.Response, error)

// requireLogin wraps a handler of the page at path. A request without a session, or without the recent login that the
// service demands, is redirected to the login page and back.
func (p *pageHandler) requireLogin(path string, handle accountHandler) formHandler {
	return func(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
		current, found, err := p.currentSession(ctx, r)
		var resp protocol.Response
		if found {
			resp, err = handle(ctx, callWithCookieSessionKey(r), current, form)
		}
		login := url.Values{"return_to": {path}}
		_, hasOwnPage := errors.AsType[*pageError](err)
		switch code := session.CodeOf(err); {
		case hasOwnPage:
			return resp, err
		case code == session.CodeReauthenticate:
			login.Set("max_auth_age", strconv.Itoa(int(contract.RecentLogin.Seconds())))
		case code != session.CodeUnauthenticated && (err != nil || found):
			return resp, err
		}
		return redirect(pageLogin, p.paths.Login+"?"+login.Encode()), nil
	}
}

func (p *pageHandler) passwordView(current session.CheckResult) pageView {
	v := p.newView(pagePassword)
	v.User, v.HasPassword = current.User, hasLocalPassword(current)
	return v
}

func hasLocalPassword(current session.CheckResult) bool {
	return slices.Contains(current.Methods, session.MethodPassword)
}

func isFromProvider(current session.CheckResult) bool {
	return slices.Contains(current.Methods, session.MethodOIDC)
}

// showPasswordPage handles GET password.
func (p *pageHandler) showPasswordPage(
	_ context.Context, _ contract.Call, current session.CheckResult, _ url.Values,
) (protocol.Response, error) {
	return p.templates.render(http.StatusOK, p.passwordView(current)), nil
}

// changePassword handles POST password. The service revokes the user's sessions, including the current one.
func (p *pageHandler) changePassword(
	ctx context.Context, c contract.Call, current session.CheckResult, form url.Values,
) (protocol.Response, error) {
	change := session.UserChange{CurrentPassword: new(form.Get("current")), Password: new(form.Get("password"))}
	err := errPasswordsDiffer()
	if form.Get("repeated") == *change.Password {
		_, err = p.service.UpdateUser(ctx, c, current.User, change)
	}
	v := p.passwordView(current)
	if err != nil {
		v.Problem = passwordChangeProblem(err)
		return protocol.Response{}, &pageError{view: v, err: err}
	}
	v.Changed = true
	resp := p.templates.render(http.StatusOK, v)
	resp.Cookie = &session.IssuedSession{}
	return resp, nil
}

func errPasswordsDiffer() error {
	return session.Invalid(problemRepeatedPassword, "the two new passwords differ")
}

// passwordChangeProblem returns the view of an error about a field of a form that sets a password, or nil.
func passwordChangeProblem(err error) *errorView {
	if rejected, ok := errors.AsType[*session.Error](err); ok {
		switch rejected.Field {
		case problemRepeatedPassword, problemCurrentPassword:
			return &errorView{Code: rejected.Field}
		case "password":
			return &errorView{Code: problemNewPassword, Detail: rejected.Message}
		}
	}
	return nil
}
