package forwardauth

import (
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// authentication is the result of checking a request's credentials. It is valid with an error, too.
type authentication struct {
	session.CheckResult
	keyInAuthorization bool // the Authorization header holds a key, which the site must not get
}

// authenticate checks the session of a proxied request. The cookie comes first, because Authorization may hold a token
// of the protected site that has the form of a session key. Cookies need no origin check, because the request changes
// nothing.
func (h *Handler) authenticate(r *http.Request, p apiv1.ForwardAuthParams) (a authentication, err error) {
	call := contract.Call{
		Key: h.Cookies.SessionKey(r), Audience: session.SiteAudience(httpx.SiteHost(r)),
		MaxAuthAge: time.Duration(p.MaxAuthAge), SecondFactor: p.SecondFactor,
		Address: h.Addresses.ClientAddr(r), UserAgent: contract.TruncateUserAgent(r.UserAgent()),
		Subnets: h.Subnets,
	}
	if h.AllowsSite != nil && !h.AllowsSite(call.Audience) {
		return a, session.Errorf(session.CodeForbidden, "the site is not in api.pages.sites")
	}
	siteKey := basicKey(r)
	a.keyInAuthorization = !siteKey.IsZero()
	a.CheckResult, err = h.Service.Check(r.Context(), call)
	if session.CodeOf(err) != session.CodeUnauthenticated {
		return a, err
	}
	if h.SiteKeys && !siteKey.IsZero() {
		a.CheckResult, err = h.checkSiteKey(r, call, siteKey)
		return a, err
	}
	text, _, _ := httpx.BearerToken(r.Header)
	if call.Key, _ = session.ParseKey(text); call.Key.IsZero() {
		return a, err
	}
	a.CheckResult, err = h.Service.Check(r.Context(), call)
	a.keyInAuthorization = session.CodeOf(err) != session.CodeUnauthenticated
	return a, err
}

// checkSiteKey checks a site key in place of the cookie of call. A valid key that cannot be used is CodeForbidden,
// because clients such as Git delete a stored password after a 401.
func (h *Handler) checkSiteKey(r *http.Request, call contract.Call, key session.Key) (session.CheckResult, error) {
	needsLogin := call.MaxAuthAge != 0 || call.SecondFactor
	host, _ := call.Audience.Site()
	checked, err := h.Service.Check(r.Context(), contract.Call{
		Key: key, Audience: session.SiteKeyAudience(host), Address: call.Address, UserAgent: call.UserAgent,
		Subnets: h.Subnets,
	})
	switch {
	case err != nil:
		return checked, err
	case checked.GroupsExpired:
		return checked, session.Errorf(session.CodeForbidden, "the key is suspended until its user logs in with a browser")
	case needsLogin:
		return checked, session.Errorf(session.CodeForbidden, "this page needs a login with a browser")
	}
	return checked, nil
}

// basicKey returns the native key in a request's Basic credentials, or the zero Key. Its prefix and checksum tell it
// from a password of the site. Clients put a token into either field.
func basicKey(r *http.Request) session.Key {
	user, password, _ := r.BasicAuth()
	for _, text := range [...]string{password, user} {
		if key, err := session.ParseKey(text); err == nil && key.Format() == session.KeyNative {
			return key
		}
	}
	return session.Key{}
}

// challengeProgram asks a client that is not a browser for a site key. A browser would show a password dialog.
func challengeProgram(c echo.Context) {
	r := c.Request()
	isBrowser := r.Header.Get("Sec-Fetch-Mode") != "" || isNavigation(r)
	if !isBrowser || isWebDAVQuery(r) { // Thunderbird sends the headers of a browser
		c.Response().Header().Set(echo.HeaderWWWAuthenticate, `Basic realm="hydrastore site key"`)
	}
}

// passAuthorization tells a proxy which Authorization header the site gets: the response's, or none.
func passAuthorization(response http.Header, r *http.Request, holdsKey bool) {
	values := r.Header[echo.HeaderAuthorization]
	switch {
	case holdsKey:
		// Caddy and Envoy cannot replace a header by none.
		response.Set("Hydrastore-Remove-Authorization", "1")
		response.Set("X-Envoy-Auth-Headers-To-Remove", "authorization")
	case len(values) > 0:
		response[echo.HeaderAuthorization] = values
	}
}
