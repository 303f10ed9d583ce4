package pages

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// showLogout handles GET logout. It only asks for confirmation, so a cross-site link or image cannot log a user out.
func (p *pageHandler) showLogout(ctx context.Context, r *protocol.Request, _ url.Values) (protocol.Response, error) {
	checked, found, err := p.currentSession(ctx, r)
	if err != nil {
		return protocol.Response{}, err
	}
	v := p.newView(pageLogout)
	v.LoggedIn, v.User = found, checked.User
	return p.templates.render(http.StatusOK, v), nil
}

// logOut handles POST logout.
func (p *pageHandler) logOut(ctx context.Context, r *protocol.Request, _ url.Values) (protocol.Response, error) {
	if !r.Cookie.IsZero() {
		if _, err := p.service.Logout(ctx, callWithCookieSessionKey(r)); err != nil {
			return protocol.Response{}, err
		}
	}
	resp := p.templates.render(http.StatusOK, p.newView(pageLogout))
	resp.Cookie = &session.IssuedSession{}
	return resp, nil
}
