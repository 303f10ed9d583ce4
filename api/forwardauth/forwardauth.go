// Package forwardauth serves /v1/forward-auth, which a reverse proxy calls to authorize each request to a protected
// site. Responses have no body: proxies read only the status and the headers.
package forwardauth

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// Path is the route. It accepts every method.
	Path = "/v1/forward-auth"

	// headerFilterCookies is how a proxy requests the site's Cookie and Authorization in the response. Browsers do not
	// let scripts set Sec- headers (Fetch Standard, "forbidden request-header"), so a page cannot read secrets by it.
	headerFilterCookies = "Sec-Hydrastore-Filter-Cookies"

	headerRemoteUser   = "Remote-User"
	headerRemoteGroups = "Remote-Groups"
	headerRemoteEmail  = "Remote-Email"
	headerRemoteName   = "Remote-Name"
	headerProblem      = "Hydrastore-Problem"
)

// Service is the part of the session service that forward auth uses.
type Service interface {
	Check(context.Context, contract.Call) (session.CheckResult, error)
}

// Handler serves the route. Its fields must not change after the first request.
type Handler struct {
	Service   Service
	Addresses httpx.AddressResolver
	Cookies   httpx.SessionCookieManager
	LoginPage string // redirect target if the query parameter "login" is absent; "" = none
	// ForbiddenPage is the redirect target for a user who lacks permission, if "login" is absent; "" = none.
	ForbiddenPage string
	// AllowsSite reports whether checks for a site can succeed. nil = for all sites.
	AllowsSite func(session.Audience) bool
	SiteKeys   bool // accept site keys, and ask programs for them

	Subnets *fairqueue.AuthenticatedSubnets // for contract.Call
}

// Serve authorizes one request. The caller writes a returned error with WriteError.
func (h *Handler) Serve(c echo.Context, p apiv1.ForwardAuthParams) error {
	forbiddenPage := ""
	if p.Login == "" { // a site with its own login page may not route the built-in pages
		p.Login, forbiddenPage = h.LoginPage, h.ForbiddenPage
	}
	if err := validateRequest(c.Request(), p); err != nil {
		return err
	}
	checked, err := h.authenticate(c.Request(), p)
	if err == nil {
		err = authorize(&checked.CheckResult, p)
	}
	if err != nil {
		if allowsAnonymous(c.Request(), p, session.CodeOf(err)) {
			return h.allow(c, p, &authentication{keyInAuthorization: checked.keyInAuthorization})
		}
		if location, wanted := h.redirectURL(c.Request(), p, err, forbiddenPage); wanted {
			c.Response().Header().Set(echo.HeaderLocation, location) // nginx builds the redirect from a 401 or 403
			if p.Redirect {
				return c.NoContent(http.StatusFound)
			}
		}
		if h.SiteKeys && session.CodeOf(err) == session.CodeUnauthenticated {
			challengeProgram(c)
		}
		return err
	}
	return h.allow(c, p, &checked)
}

// allow admits a request. It sets every identity header, even if empty, so that proxies overwrite the client's.
func (h *Handler) allow(c echo.Context, p apiv1.ForwardAuthParams, checked *authentication) error {
	header := c.Response().Header()
	values := []string{url.PathEscape(checked.User), joinGroups(checked.Groups), checked.Email, checked.DisplayName}
	header[headerRemoteUser], header[headerRemoteGroups] = values[:1:1], values[1:2:2]
	header[headerRemoteEmail], header[headerRemoteName] = values[2:3:3], values[3:]
	if c.Request().Header.Get(headerFilterCookies) != "" {
		// set even if empty, so that the proxy replaces the original Cookie header
		header.Set("Cookie", h.Cookies.HeaderWithoutSessionCookie(c.Request()))
		passAuthorization(header, c.Request(), checked.keyInAuthorization)
	}
	if p.Status == apiv1.N200 {
		return c.NoContent(http.StatusOK)
	}
	return c.NoContent(http.StatusNoContent)
}

// authorize returns an error unless a valid session meets all conditions of p.
func authorize(checked *session.CheckResult, p apiv1.ForwardAuthParams) error {
	switch {
	case checked.Anonymous:
		return session.ErrUnauthenticated()
	case checked.GroupsExpired: // also without p.Group, because the site may rely on Remote-Groups
		return contract.ErrReauthenticationRequired()
	case p.Role != "" && contract.GainsRights(checked.Roles, []session.Role{session.Role(p.Role)}),
		p.Policy != "" && checked.Policy != p.Policy,
		p.Group != "" && !containsAnyGroup(checked.Groups, p.Group):
		return session.Errorf(session.CodeForbidden, "this user may not access the page")
	}
	return nil
}

// containsAnyGroup reports whether groups contains one of the names in a comma-separated list.
func containsAnyGroup(groups []string, list string) bool {
	for name := range strings.SplitSeq(list, contract.GroupSeparator) {
		if slices.Contains(groups, name) {
			return true
		}
	}
	return false
}

func validateRequest(r *http.Request, p apiv1.ForwardAuthParams) error {
	for name := range strings.SplitSeq(p.Group, contract.GroupSeparator) {
		if p.Group != "" && contract.ValidateGroupName(name) != nil {
			return session.Invalid("group", "must be the names of groups, separated by commas without spaces")
		}
	}
	if p.Policy != "" {
		if err := contract.ValidatePolicyName(p.Policy); err != nil {
			return err
		}
	}
	restricted := p.Group != "" || p.Role != "" || p.Policy != "" || p.MaxAuthAge != 0 || p.SecondFactor
	switch {
	case p.Optional && restricted:
		return session.Invalid("optional", "admits everyone, so it cannot be combined with a restriction")
	case p.Redirect && p.Login == "":
		return session.Invalid("login", "is needed with redirect=true: the path of the login page. Hydrastore's built-in "+
			"pages are off: they need api.cookie.name and api.pages.prefix")
	case p.Login != "" && (!protocol.IsLocalPath(p.Login) || strings.ContainsAny(p.Login, "?#")):
		return session.Invalid("login", "must be a path of the protected site, such as /login")
	case p.Redirect && uriHasPath(r.Header.Get("X-Forwarded-Uri"), p.Login):
		return session.Invalid("login",
			"the login page itself is protected: the proxy must allow unauthenticated access to %s", p.Login)
	}
	return nil
}

// uriHasPath reports whether a URI, ignoring its query, refers to the page.
func uriHasPath(uri, wantPath string) bool {
	path, _, _ := strings.Cut(uri, "?")
	return path == wantPath
}

// redirectURL returns the redirect target for a browser navigation that requires a login or is forbidden.
func (h *Handler) redirectURL(
	r *http.Request, p apiv1.ForwardAuthParams, rejection error, forbiddenPage string,
) (string, bool) {
	page, code := "", session.CodeOf(rejection)
	switch code {
	case session.CodeUnauthenticated, session.CodeReauthenticate:
		page = p.Login
	case session.CodeForbidden:
		page = forbiddenPage
	}
	if page == "" {
		return "", false
	}
	if !isNavigation(r) {
		return "", false // no redirect for a script's request: it would mistake the login page for the requested data
	}
	query := url.Values{}
	if errors.Is(rejection, contract.ErrSessionLacksSecondFactor()) {
		query.Set("max_auth_age", apiv1.Seconds(time.Millisecond).String()) // a new authentication asks for the factor
	} else if code == session.CodeReauthenticate && p.MaxAuthAge != 0 {
		query.Set("max_auth_age", p.MaxAuthAge.String())
	}
	if back := returnPath(r); back != "" {
		query.Set("return_to", back)
	}
	location := h.forwardedOrigin(r) + (&url.URL{Path: page}).EscapedPath()
	if len(query) > 0 {
		location += "?" + protocol.CompactQuery(query.Encode())
	}
	return location, true
}

// forwardedOrigin returns the protected site's scheme and host as reported by a trusted proxy. Traefik needs them, or
// it resolves the path against our address. It returns "" if unknown; the redirect is then relative.
func (h *Handler) forwardedOrigin(r *http.Request) string {
	host, scheme := r.Header.Get("X-Forwarded-Host"), r.Header.Get("X-Forwarded-Proto")
	if !h.Addresses.IsTrustedProxy(httpx.PeerAddr(r.RemoteAddr)) {
		return ""
	}
	if scheme != "http" && scheme != "https" {
		return ""
	}
	origin, err := url.Parse(scheme + "://" + host)
	if err != nil || host == "" || origin.Host != host {
		return ""
	}
	return scheme + "://" + host
}

// joinGroups returns the value of Remote-Groups. It overwrites groups.
func joinGroups(groups []string) string {
	for i, name := range groups {
		groups[i] = url.PathEscape(name)
	}
	return strings.Join(groups, contract.GroupSeparator)
}

// SkipRequestBody lets the server respond without reading the body. Proxies announce the body of the original request,
// but never send it.
func SkipRequestBody(c echo.Context) {
	if c.Request().ContentLength != 0 {
		httpx.AbandonBody(c)
	}
}

// WriteError responds to a proxy, which reads only the status. Any result other than allow or deny is 503, so that the
// proxy retries on another node and does not treat the user as logged out.
func WriteError(c echo.Context, status int, publicErr *session.Error) error {
	header := c.Response().Header()
	switch status {
	case http.StatusUnauthorized:
		if header.Get(echo.HeaderWWWAuthenticate) == "" {
			header.Set(echo.HeaderWWWAuthenticate, httpx.WWWAuthenticateValue(publicErr.Code))
		}
	case http.StatusBadRequest:
		header.Set(headerProblem,
			url.PathEscape(httpx.RedactSessionKeys(publicErr.Field))+": "+httpx.RedactSessionKeys(publicErr.Message))
	case http.StatusForbidden, http.StatusInternalServerError:
	default:
		status = http.StatusServiceUnavailable
		header.Set(echo.HeaderRetryAfter, strconv.Itoa(apiv1.CeilSeconds(max(publicErr.RetryAfter, time.Second))))
	}
	return c.NoContent(status)
}
