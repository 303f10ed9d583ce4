package api

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/rest"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

const (
	forwardAuthPath = "/v1/forward-auth"

	headerRemoteUser   = "Remote-User"
	headerRemoteGroups = "Remote-Groups"
	headerProblem      = "Hydrastore-Problem"
)

// routeForwardAuth takes every method: some proxies ask with the method of the request that they hold back.
func (h *handlers) routeForwardAuth(e *echo.Echo) {
	e.RouteNotFound(forwardAuthPath, (&rest.ServerInterfaceWrapper{Handler: h}).ForwardAuth)
}

// ForwardAuth answers GET /v1/forward-auth.
func (h *handlers) ForwardAuth(c echo.Context, p rest.ForwardAuthParams) error {
	if p.Login == nil && h.server.config.LoginPage != "" {
		p.Login = &h.server.config.LoginPage
	}
	if err := validateForwardAuth(c.Request(), p); err != nil {
		return err
	}
	call := h.forwardedCall(c.Request())
	if p.MaxAuthAge != nil {
		call.MaxAuthAge = secondsOf(*p.MaxAuthAge)
	}
	checked, err := h.service.Check(c.Request().Context(), call)
	if err == nil && checked.Visitor {
		err = session.ErrUnauthenticated()
	}
	if err != nil {
		if location, wanted := h.loginLocation(c.Request(), p, session.CodeOf(err)); wanted {
			c.Response().Header().Set(echo.HeaderLocation, location)
			return c.NoContent(http.StatusFound)
		}
		return err
	}
	if p.Role != nil && session.GainsRights(checked.Roles, []session.Role{session.Role(*p.Role)}) ||
		p.Policy != nil && checked.Policy != *p.Policy {
		return session.Errorf(session.CodeForbidden, "the page is not for this user")
	}
	header := c.Response().Header()
	header.Set(headerRemoteUser, url.PathEscape(checked.User))
	header.Set(headerRemoteGroups, joinRoles(checked.Roles))
	if c.Request().Header.Get(headerFilterCookies) != "" {
		header.Set("Cookie", h.server.cookies.siteCookies(c.Request())) // even if empty: it must replace the original
	}
	if p.Status != nil && *p.Status == rest.N200 {
		return c.NoContent(http.StatusOK)
	}
	return c.NoContent(http.StatusNoContent)
}

func validateForwardAuth(r *http.Request, p rest.ForwardAuthParams) error {
	if p.Policy != nil {
		if err := session.ValidatePolicyName(*p.Policy); err != nil {
			return err
		}
	}
	redirect := p.Redirect != nil && *p.Redirect
	switch {
	case redirect && p.Login == nil:
		return session.Invalid("login", "is needed with redirect=true: the path of the log-in page. "+
			"Hydrastore's own pages are off: they need api.cookie.name and api.pages.prefix")
	case p.Login != nil && (!protocol.IsPathOfHost(*p.Login) || strings.ContainsAny(*p.Login, "?#")):
		return session.Invalid("login", "must be a path of the protected site, such as /login")
	case redirect && isPage(r.Header.Get("X-Forwarded-Uri"), *p.Login):
		return session.Invalid("login", "the log-in page itself is protected: the proxy must let everybody see %s", *p.Login)
	}
	return nil
}

// isPage reports whether an address, which may have a query, leads to the page.
func isPage(address, page string) bool {
	path, _, _ := strings.Cut(address, "?")
	return path == page
}

// forwardedCall finds the session's key among the headers of a request to somebody else. Authorization may hold what is
// meant for the site: only a session key counts. A cookie needs no proof of its origin, because nothing changes here.
func (h *handlers) forwardedCall(r *http.Request) session.Call {
	call := session.Call{Address: h.clientAddress(r), UserAgent: session.CutUserAgent(r.UserAgent())}
	if text, presented, err := bearer(r.Header); presented && err == nil {
		if key, err := session.ParseKey(text); err == nil {
			call.Key = key
			return call
		}
	}
	call.Key = h.server.cookies.parsed(r)
	return call
}

// loginLocation is where a browser goes that wants to show a page for which its user must log in.
func (h *handlers) loginLocation(r *http.Request, p rest.ForwardAuthParams, code session.Code) (string, bool) {
	if p.Redirect == nil || !*p.Redirect || code != session.CodeUnauthenticated && code != session.CodeReauthenticate {
		return "", false
	}
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" && mode != "navigate" {
		return "", false // a script would take the page for its data
	}
	query := url.Values{}
	if code == session.CodeReauthenticate {
		query.Set("max_auth_age", strconv.FormatFloat(*p.MaxAuthAge, 'f', -1, 64))
	}
	if back := protocol.ReturnPath(r.Header.Get("X-Forwarded-Uri")); back != "" && readsOnly(r) {
		query.Set("return_to", back)
	}
	location := h.forwardedOrigin(r) + (&url.URL{Path: *p.Login}).EscapedPath()
	if len(query) > 0 {
		location += "?" + query.Encode()
	}
	return location, true
}

// readsOnly reports whether the request that the proxy holds back can be repeated after the log-in.
func readsOnly(r *http.Request) bool {
	method := r.Header.Get("X-Forwarded-Method")
	if method == "" {
		method = r.Method
	}
	return method == http.MethodGet || method == http.MethodHead
}

// forwardedOrigin is the protected site's scheme and host, where a trusted proxy tells both. Traefik needs them: it
// would take a path for one of ours. "" = unknown, and then a path alone does.
func (h *handlers) forwardedOrigin(r *http.Request) string {
	host, scheme := r.Header.Get("X-Forwarded-Host"), r.Header.Get("X-Forwarded-Proto")
	if !h.server.addresses.isTrusted(peer(r.RemoteAddr)) || scheme != "http" && scheme != "https" {
		return ""
	}
	origin, err := url.Parse(scheme + "://" + host)
	if err != nil || host == "" || origin.Host != host {
		return ""
	}
	return scheme + "://" + host
}

func joinRoles(roles []session.Role) string {
	names := make([]string, len(roles))
	for i, r := range roles {
		names[i] = string(r)
	}
	slices.Sort(names)
	return strings.Join(names, ",")
}

// leaveBody answers without waiting for the body. Proxies announce the one of the request that they hold back, and
// never send it.
func leaveBody(c echo.Context) {
	if r := c.Request(); r.ContentLength != 0 && r.ProtoMajor == 1 {
		c.Response().Header().Set(echo.HeaderConnection, "close")
	}
}

// refuseForwarded answers a proxy, which understands statuses alone. What is neither yes nor no is 503, so that it can
// ask another node, and takes no user for logged out.
func refuseForwarded(c echo.Context, status int, shown *session.Error) error {
	header := c.Response().Header()
	switch status {
	case http.StatusUnauthorized:
		header.Set(echo.HeaderWWWAuthenticate, challenge(shown.Code))
	case http.StatusBadRequest:
		header.Set(headerProblem, url.PathEscape(redact(shown.Field))+": "+redact(shown.Message))
	case http.StatusForbidden, http.StatusInternalServerError:
	default:
		status = http.StatusServiceUnavailable
		header.Set(echo.HeaderRetryAfter, strconv.Itoa(wholeSeconds(max(shown.RetryAfter, time.Second))))
	}
	return c.NoContent(status)
}
