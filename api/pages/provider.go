package pages

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// providerLogin serves the logins through one identity provider at one path: a POST starts a login, and the provider
// redirects the browser to a GET. Each provider has its own path, so that one cannot pose as another (RFC 9700, section
// 4.4.2).
type providerLogin struct {
	pages  *pageHandler
	client *idp.Client
	path   string
}

// providerButton is a provider as the templates see it.
type providerButton struct{ Title, Path string }

// providerButtons returns the providers to offer: all for a login, and the user's own for a reauthentication.
func (p *pageHandler) providerButtons(reauthenticatingUser string) (buttons []providerButton) {
	for _, l := range p.providers {
		if reauthenticatingUser == "" || l.client.HasUser(reauthenticatingUser) {
			buttons = append(buttons, providerButton{Title: l.client.Title(), Path: l.path})
		}
	}
	return buttons
}

func (l providerLogin) start(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
	if !form.Has("return_to") {
		form.Set("return_to", l.pages.refererPath(r))
	}
	attempt := idp.Attempt{ReturnTo: safeReturnPath(form), Reauthenticate: form.Has("max_auth_age")}
	return l.redirectToProvider(ctx, r, attempt)
}

func (l providerLogin) redirectToProvider(
	ctx context.Context, r *protocol.Request, attempt idp.Attempt,
) (protocol.Response, error) {
	attempt.CallbackPath = l.path
	if handoff, found := l.pages.handoffQuery(attempt.ReturnTo); found {
		attempt.ReturnTo = l.pages.handoffPathIf(handoff, safeReturnPath(handoff),
			func(path string) bool { return len(path) <= idp.MaxReturnBytes })
	}
	resp := redirect(pageLogin, "")
	location, err := l.client.Start(ctx, r, attempt, resp.Header)
	if err != nil {
		return protocol.Response{}, l.failure(r, attempt.ReturnTo, err)
	}
	resp.Header.Set("Location", location)
	return resp, nil
}

func (l providerLogin) finish(ctx context.Context, r *protocol.Request, _ url.Values) (protocol.Response, error) {
	if r.Method == http.MethodHead { // it must not use up the code
		return redirect(pageLogin, l.pages.paths.Login), nil
	}
	login, returnTo, err := l.client.Finish(ctx, r, l.path)
	if err != nil {
		return protocol.Response{}, l.failure(r, returnTo, err)
	}
	resp, err := l.pages.createSession(ctx, r, login, url.Values{"return_to": {returnTo}})
	if errors.Is(err, contract.ErrUserDisabled()) {
		err = idp.ErrDenied()
	}
	if err != nil {
		return protocol.Response{}, l.failure(r, returnTo, err)
	}
	l.client.EndAttempt(r, l.path, resp.Header)
	resp.BrowserVerified = true
	return resp, nil
}

// failure returns an error that is shown on the login page, or without it if another login cannot succeed.
func (l providerLogin) failure(r *protocol.Request, returnTo string, err error) error {
	v := l.pages.newLoginView(r, returnTo)
	if idp.IsPermanent(err) {
		v.Page, v.Permanent = pageMessage, true
	}
	return &pageError{view: v, err: err}
}
