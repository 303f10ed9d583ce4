package pages

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// showLogin handles GET login. A logged-in user need not log in again unless the page requires recent authentication.
func (p *pageHandler) showLogin(ctx context.Context, r *protocol.Request, query url.Values) (protocol.Response, error) {
	if r.SetupError != "" {
		v := p.newView(pageMessage)
		v.Problem = &errorView{Code: string(r.SetupError)}
		return p.templates.render(http.StatusForbidden, v), nil
	}
	if target, err := url.Parse(query.Get("rd")); err == nil && query.Has("rd") {
		query.Set("return_to", target.RequestURI()) // ingress-nginx sends an absolute URL; its host is ignored
	}
	v, err := p.loginView(ctx, r, query)
	if err != nil {
		v.Page = pageMessage
		return protocol.Response{}, &pageError{view: v, err: err}
	}
	// A logged-in user gets a page, so that a proxy that sends the check with a wrong host causes no redirect loop.
	if p.sites.isRegistered(r) && !v.LoggedIn {
		return p.beginHandoff(r, v.ReturnTo, maxAuthAgeOf(query)), nil
	}
	// A reauthentication gets a page, too: the provider may return without having made the login recent.
	if p.loginProvider != nil && !v.LoggedIn && !v.Again {
		return p.loginProvider.redirectToProvider(ctx, r, idp.Attempt{Origin: r.Origin, ReturnTo: v.ReturnTo})
	}
	return p.templates.render(http.StatusOK, v), nil
}

// newLoginView returns the login page, which names the site: that of a hand-off in returnTo, or else the request's.
func (p *pageHandler) newLoginView(r *protocol.Request, returnTo string) pageView {
	v := p.newView(pageLogin)
	v.ReturnTo = returnTo
	site, _ := r.Call.Audience.Site()
	if handoff, found := p.handoffQuery(returnTo); found {
		site = handoff.Get("site")
	}
	if contract.ValidateSiteHost(site) == nil && p.sites.allows(session.SiteAudience(site)) {
		v.Site = site
	}
	return v
}

func (p *pageHandler) loginView(ctx context.Context, r *protocol.Request, form url.Values) (pageView, error) {
	v := p.newLoginView(r, safeReturnPath(form))
	v.Again = form.Has("max_auth_age")
	v.AtLoginURL = r.Query != ""
	if err := p.service.Ready(false); err != nil {
		return v, err // fail before the user types a password
	}
	checked, found, err := p.currentSession(ctx, r)
	v.Again = v.Again && found
	if found {
		v.User = checked.User
	}
	if v.Again {
		v.Providers, v.NoPassword = nil, isFromProvider(checked)
		if v.NoPassword {
			v.Providers = p.providerButtons(v.User)
		}
	}
	v.LoggedIn = found && !v.Again
	return v, err
}

// logIn handles POST login.
func (p *pageHandler) logIn(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
	if !form.Has("return_to") {
		form.Set("return_to", p.refererPath(r))
	}
	if form.Has("max_auth_age") {
		return p.reauthenticate(ctx, r, form)
	}
	if p.loginProvider != nil {
		return protocol.Response{}, session.Errorf(session.CodeForbidden, "this page accepts no password")
	}
	given := contract.Credentials{User: form.Get("user"), Password: form.Get("password")}
	login := session.Login{User: given.User, Password: given.Password, SecondFactor: secondFactorProof(form)}
	if form.Has("remember") {
		login.Remember = p.rememberMe
	}
	if id, err := session.ParseID(form.Get("end")); err == nil {
		login.Revokes = id
	}
	resp, err := p.createSession(ctx, r, login, form)
	if enrolled, ok := errors.AsType[*contract.EnrolledError](err); ok {
		return p.showCodesOfFailedLogin(enrolled, form), nil
	}
	if err != nil {
		v := p.newLoginView(r, safeReturnPath(form))
		v.User = given.User
		v.AtLoginURL = r.Query != ""
		v.Remember = form.Has("remember")
		if session.CodeOf(err) == session.CodeSessionLimit && login.SecondFactor.Token == "" {
			v.Devices = p.listSessionsForLimitPrompt(ctx, r, given)
		}
		return p.promptOrFail(v, err)
	}
	return resp, nil
}

// createSession logs the browser in, by whatever method, and redirects it to the form's return_to.
func (p *pageHandler) createSession(
	ctx context.Context, r *protocol.Request, login session.Login, form url.Values,
) (protocol.Response, error) {
	issued, err := p.service.Login(ctx, callWithCookieSessionKey(r), login)
	if err != nil {
		return protocol.Response{}, err
	}
	return p.completeLogin(&issued, form), nil
}

// listSessionsForLimitPrompt lists the sessions that the user can revoke to get below a session limit. It authenticates
// with the password that was just verified. The page cannot store the password, so the user must enter it again when
// choosing a session.
func (p *pageHandler) listSessionsForLimitPrompt(
	ctx context.Context, r *protocol.Request, credentials contract.Credentials,
) []deviceRow {
	c := r.Call
	c.Credentials = &credentials
	list, err := p.service.ListSessions(ctx, c, session.Filter{User: credentials.User},
		session.PageRequest{Limit: maxListed})
	if err != nil {
		return nil // the page has a fallback message
	}
	var devices []deviceRow
	for _, s := range list.Items {
		if s.Parent.IsZero() { // delegated sessions do not count towards limits
			devices = append(devices, newDeviceRow(s, time.Now()))
		}
	}
	sortDevicesByLastUse(devices)
	return devices
}

// reauthenticate verifies the password of the current session's user again. The session is kept.
func (p *pageHandler) reauthenticate(
	ctx context.Context, r *protocol.Request, form url.Values,
) (protocol.Response, error) {
	proof := session.ReauthCredentials{Password: form.Get("password"), SecondFactor: secondFactorProof(form)}
	c := callWithCookieSessionKey(r)
	issued, err := p.service.Reauthenticate(ctx, c, proof)
	_, hasEnrolled := errors.AsType[*contract.EnrolledError](err)
	if errors.Is(err, contract.ErrKeyRotated()) && !hasEnrolled { // by the site, whose new cookie is in flight
		var next session.IssuedSession
		if next, err = p.service.Rotate(ctx, c); err == nil {
			c.Key = next.Key
			issued, err = p.service.Reauthenticate(ctx, c, proof)
		}
	}
	if err == nil {
		return p.completeLogin(&issued, form), nil
	}
	if enrolled, ok := errors.AsType[*contract.EnrolledError](err); ok {
		return p.showCodesOfFailedLogin(enrolled, form), nil
	}
	v, viewErr := p.loginView(ctx, r, form)
	switch {
	case viewErr != nil && session.CodeOf(err) == session.CodeOutcomeUnknown:
		return protocol.Response{}, err
	case viewErr != nil:
		return protocol.Response{}, viewErr
	case !v.Again: // the session ended meanwhile; the password was not wrong
		return p.templates.render(http.StatusOK, v), nil
	}
	return p.promptOrFail(v, err)
}

// completeLogin sets the cookie and redirects to the requested page.
func (p *pageHandler) completeLogin(issued *session.IssuedSession, form url.Values) protocol.Response {
	to := safeReturnPath(form)
	if to == "" {
		to = "/"
	}
	if issued.Audience == p.sites.loginAudience {
		issued.Registration = "" // a device-bound session cannot be handed to a site
		if to == "/" {           // the login host has no home page
			to = p.paths.Devices
		}
	}
	resp := redirect(pageLogin, to)
	if len(issued.RecoveryCodes) > 0 {
		resp = p.showRecoveryCodes(issued.RecoveryCodes, to)
	}
	resp.Cookie = issued
	return resp
}

// refererPath returns the path of the page that the user originally requested, if a proxy served the login page under
// that page's URL, as nginx does with error_page. The browser sends that URL as Referer. The form is same-origin, so
// the page is too.
func (p *pageHandler) refererPath(r *protocol.Request) string {
	from, err := url.Parse(r.Header.Get("Referer"))
	if err != nil || strings.HasPrefix(from.Path, strings.TrimSuffix(p.paths.Login, "login")) {
		return ""
	}
	return from.RequestURI()
}
