package pages

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// problemProviderLogout means that the user is logged out here, but not at the identity provider.
const problemProviderLogout = "provider_logout"

// showLogout handles GET logout. It only asks for confirmation, so a cross-site link or image cannot log a user out. It
// is also where an identity provider returns after its own logout.
func (p *pageHandler) showLogout(
	ctx context.Context, r *protocol.Request, query url.Values,
) (protocol.Response, error) {
	checked, found, err := p.currentSession(contract.WithoutRequestSlot(ctx), r)
	if err != nil {
		return protocol.Response{}, err
	}
	returnTo := p.afterLogout(r, query)
	if !found {
		return p.loggedOut(returnTo), nil
	}
	v := p.newView(pageLogout)
	v.LoggedIn, v.User, v.ReturnTo = true, checked.User, returnTo
	return p.templates.render(http.StatusOK, v), nil
}

// logOut handles POST logout. The session ends here first, so that a failing identity provider cannot prevent that.
func (p *pageHandler) logOut(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
	returnTo := p.afterLogout(r, form)
	atProvider := p.providerLogout(ctx, r, returnTo)
	if !r.Cookie.IsZero() {
		if _, err := p.service.Logout(ctx, callWithCookieSessionKey(r)); err != nil {
			return protocol.Response{}, err
		}
	}
	var resp protocol.Response
	switch location, err := idp.LogOut(ctx, p.clients, atProvider); {
	case err != nil:
		v := p.newView(pageLogout)
		v.Problem = &errorView{Code: problemProviderLogout}
		resp = p.templates.render(http.StatusOK, v)
	case location != "":
		resp = redirect(pageLogout, location)
	default:
		resp = p.loggedOut(returnTo)
	}
	resp.Cookie = &session.IssuedSession{}
	return resp, nil
}

// loggedOut returns the response that ends a logout.
func (p *pageHandler) loggedOut(returnTo string) protocol.Response {
	if returnTo != "" {
		return redirect(pageLogout, returnTo)
	}
	return p.templates.render(http.StatusOK, p.newView(pageLogout))
}

// providerLogout describes the logout of r's session at its identity provider. A registered site has the provider
// return to the login host, so that only that host needs to be registered there.
func (p *pageHandler) providerLogout(ctx context.Context, r *protocol.Request, returnTo string) idp.Logout {
	if len(p.clients) == 0 {
		return idp.Logout{}
	}
	checked, found, err := p.currentSession(contract.WithoutRequestSlot(ctx), r)
	if !found {
		return idp.Logout{LookupErr: err}
	}
	l := idp.Logout{Session: p.service.ProviderSessionOf(checked.ID), State: returnTo}
	l.RedirectURI = cmp.Or(r.Header.Get("Origin"), r.Origin) + p.paths.Logout // the form is same-origin
	if p.sites.isRegistered(r) {
		l.RedirectURI = p.sites.loginOrigin + p.paths.Logout
		if protocol.IsLocalPath(returnTo) {
			l.State = p.sites.originOf(r.Call.Audience) + returnTo
		}
	}
	return l
}

// afterLogout returns the page to show after a logout: a path on r's host, or a URL of a registered site. It returns ""
// if none is given, or if it is anywhere else. Proxies call the parameter rd, and identity providers state.
func (p *pageHandler) afterLogout(r *protocol.Request, form url.Values) string {
	given := cmp.Or(form.Get("return_to"), form.Get("rd"), form.Get("state"))
	target, err := url.Parse(given)
	if err != nil || !target.IsAbs() {
		return protocol.SafeReturnPath(given)
	}
	path := protocol.SafeReturnPath(target.RequestURI())
	site := session.SiteAudience(strings.ToLower(target.Hostname()))
	switch origin := p.sites.originOf(site); {
	case site == r.Call.Audience:
		return path
	case origin != "" && path != "":
		return origin + path
	}
	return ""
}
