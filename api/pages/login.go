package pages

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// showLogin handles GET login. A logged-in user need not log in again unless the page requires recent authentication.
func (p *pages) showLogin(ctx context.Context, r *protocol.Request, query url.Values) (protocol.Response, error) {
	v, err := p.loginView(ctx, r, query)
	if err != nil {
		v.Page = pageMessage
		return protocol.Response{}, &pageError{view: v, err: err}
	}
	return p.templates.render(http.StatusOK, v), nil
}

func (p *pages) loginView(ctx context.Context, r *protocol.Request, form url.Values) (pageView, error) {
	v := p.newView(pageLogin)
	v.ReturnTo, v.Again = safeReturnPath(form), form.Has("max_auth_age")
	if err := p.service.Ready(false); err != nil {
		return v, err // fail before the user types a password
	}
	checked, found, err := p.currentSession(ctx, r)
	if v.Again = v.Again && found; found {
		v.User = checked.User
	}
	v.LoggedIn = found && !v.Again
	return v, err
}

// logIn handles POST login.
func (p *pages) logIn(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
	if !form.Has("return_to") {
		form.Set("return_to", p.refererPath(r))
	}
	if form.Has("max_auth_age") {
		return p.reauthenticate(ctx, r, form)
	}
	given := session.Credentials{User: form.Get("user"), Password: form.Get("password")}
	login := session.Login{User: given.User, Password: given.Password}
	if id, err := session.ParseID(form.Get("end")); err == nil {
		login.Revokes = id
	}
	issued, err := p.service.Login(ctx, callFromCookie(r), login)
	if err != nil {
		v := p.newView(pageLogin)
		v.ReturnTo, v.User = safeReturnPath(form), given.User
		if session.CodeOf(err) == session.CodeSessionLimit {
			v.Devices = p.revocableSessions(ctx, r, given)
		}
		return protocol.Response{}, &pageError{view: v, err: err}
	}
	p.revokeReplacedSession(ctx, r)
	return p.completeLogin(&issued, form), nil
}

// revocableSessions lists the sessions that the user can revoke to get below a session limit. It authenticates with the
// password that was just verified. The page cannot store it, so the user enters it again with the choice.
func (p *pages) revocableSessions(ctx context.Context, r *protocol.Request, given session.Credentials) []deviceRow {
	c := r.Call
	c.Credentials = &given
	list, err := p.service.ListSessions(ctx, c, session.Filter{User: given.User}, session.PageRequest{Limit: maxListed})
	if err != nil {
		return nil // the page has a fallback message
	}
	var devices []deviceRow
	for _, s := range list.Items {
		if s.Parent.IsZero() { // delegated sessions do not count towards limits
			devices = append(devices, newDeviceRow(s, time.Now()))
		}
	}
	sortDevices(devices)
	return devices
}

// revokeReplacedSession revokes the session whose cookie the login has just replaced. The login usually does that
// itself, but not for an admin, whose key may also identify the caller. If this fails, the session expires normally.
func (p *pages) revokeReplacedSession(ctx context.Context, r *protocol.Request) {
	before := callFromCookie(r)
	before.Consistency = session.Local
	if before.Key.IsZero() {
		return
	}
	if _, err := p.service.Peek(ctx, before); err == nil {
		_, _ = p.service.Logout(ctx, callFromCookie(r))
	}
}

// reauthenticate verifies the password of the current session's user again. The session is kept.
func (p *pages) reauthenticate(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
	proof := session.ReauthCredentials{Password: form.Get("password")}
	c := callFromCookie(r)
	issued, err := p.service.Reauthenticate(ctx, c, proof)
	if errors.Is(err, session.ErrKeyRotated()) { // the site rotated the key, and the new cookie is in flight
		var next session.IssuedSession
		if next, err = p.service.Rotate(ctx, c); err == nil {
			c.Key = next.Key
			issued, err = p.service.Reauthenticate(ctx, c, proof)
		}
	}
	if err == nil {
		return p.completeLogin(&issued, form), nil
	}
	v, viewErr := p.loginView(ctx, r, form)
	switch {
	case viewErr != nil:
		return protocol.Response{}, viewErr
	case !v.Again: // the session ended meanwhile; the password was not wrong
		return p.templates.render(http.StatusOK, v), nil
	}
	return protocol.Response{}, &pageError{view: v, err: err}
}

// completeLogin sets the cookie and redirects to the requested page.
func (p *pages) completeLogin(issued *session.IssuedSession, form url.Values) protocol.Response {
	to := safeReturnPath(form)
	if to == "" {
		to = "/"
	}
	resp := redirect(pageLogin, to)
	resp.Cookie = issued
	return resp
}

// refererPath returns the page for which the proxy substituted the login page, as nginx does with error_page. The
// browser keeps that URL and sends it as Referer. The form is same-origin, so the page is too.
func (p *pages) refererPath(r *protocol.Request) string {
	from, err := url.Parse(r.Header.Get("Referer"))
	if err != nil || strings.HasPrefix(from.Path, strings.TrimSuffix(p.paths.Login, "login")) {
		return ""
	}
	return from.RequestURI()
}
