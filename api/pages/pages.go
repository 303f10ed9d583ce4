package pages

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Name is the protocol name in metrics and logs.
const Name = "pages"

// DefaultPrefix is the default path prefix of the pages.
const DefaultPrefix = protocol.BrowsersPrefix

// Config sets the location and appearance of the pages.
type Config struct {
	// Prefix is the path prefix of the pages. The protected site's proxy must forward everything below it. Default
	// DefaultPrefix.
	Prefix string
	// Dir contains files that override those of the same name in templates/. "" = no overrides.
	Dir string
	// LoginHost is the origin at which the users of Sites log in, such as https://login.example.com. "" = none.
	LoginHost string
	// Sites are the origins that get their sessions from LoginHost. The first label of a host may be "*".
	Sites []string
	// OwnLoginSites are the origins that keep their own login page although there is a LoginHost. With a LoginHost, the
	// pages reject any host that is not listed.
	OwnLoginSites []string
	// Providers are the identity providers that the login page offers.
	Providers []*idp.Client
	// LoginProvider is the name of the one of Providers to which the login page redirects at once. The page then accepts
	// no password. "" = the user chooses.
	LoginProvider string
	// Organization is shown on the login page; "" = nothing.
	Organization string
	// SiteKeys lets users create site keys on the devices page.
	SiteKeys bool
	// RememberMe makes the login page offer to keep the cookie: see session.Login.Remember. 0 = it does not.
	RememberMe time.Duration
}

// Service is the part of the session service that the pages use.
type Service interface {
	Login(context.Context, contract.Call, session.Login) (session.IssuedSession, error)
	Logout(context.Context, contract.Call) (session.ResponseMeta, error)
	Peek(context.Context, contract.Call) (session.CheckResult, error)
	Reauthenticate(context.Context, contract.Call, session.ReauthCredentials) (session.IssuedSession, error)
	Rotate(context.Context, contract.Call) (session.IssuedSession, error)
	ListSessions(context.Context, contract.Call, session.Filter, session.PageRequest) (session.SessionList, error)
	RevokeSession(context.Context, contract.Call, session.ID) (session.ResponseMeta, error)
	RevokeUserSessions(context.Context, contract.Call, string, session.UserSessionFilter) (session.RevokeResult, error)
	IssueSiteCode(context.Context, contract.Call, contract.SiteHandoff) (string, error)
	RedeemSiteCode(ctx context.Context, c contract.Call, code, verifier string) (session.IssuedSession, error)
	CreateSiteKey(context.Context, contract.Call, contract.NewSiteKey) (session.Key, error)
	UpdateUser(context.Context, contract.Call, string, session.UserChange) (session.UserResult, error)
	ListSecondFactors(context.Context, contract.Call) (contract.SecondFactorList, error)
	BeginEnrollment(context.Context, contract.Call) (*contract.SecondFactorPrompt, error)
	FinishEnrollment(context.Context, contract.Call, session.SecondFactorProof) error
	RemoveSecondFactor(ctx context.Context, c contract.Call, id string) error
	ReplaceRecoveryCodes(context.Context, contract.Call) ([]string, error)
	CheckSetupLink(context.Context, contract.SetupToken) (session.SetupSteps, error)
	SetPasswordByLink(ctx context.Context, c contract.Call, link contract.SetupToken, password string) error
	ProviderSessionOf(session.ID) *contract.ProviderSession
	Ready(local bool) error
}

// pageHandler serves the login, logout and device pages of one node. It is immutable after New.
type pageHandler struct {
	service       Service
	paths         pagePaths
	templates     *templates
	sites         siteRegistry
	providers     []providerLogin
	clients       []*idp.Client  // of the providers
	loginProvider *providerLogin // nil = the user chooses

	organization string
	siteKeys     bool
	rememberMe   time.Duration
}

// pagePaths holds the URL paths of the pages.
type pagePaths struct{ Login, Logout, Devices, Password, Factors, Setup, Forbidden, Handoff, Redeem, User string }

func pathsWithPrefix(prefix string) pagePaths {
	prefix = strings.TrimSuffix(prefix, "/")
	return pagePaths{
		Login: prefix + "/login", Logout: prefix + "/logout", Devices: prefix + "/devices", Forbidden: prefix + "/forbidden",
		Password: prefix + "/password", Factors: prefix + "/second-factors", Setup: prefix + "/setup",
		Handoff: prefix + "/handoff", Redeem: prefix + "/redeem", User: prefix + "/user",
	}
}

// LoginPath returns the path of the login page.
func LoginPath(prefix string) string { return pathsWithPrefix(prefix).Login }

// ForbiddenPath returns the path of the page for a user who lacks permission.
func ForbiddenPath(prefix string) string { return pathsWithPrefix(prefix).Forbidden }

// DevicesPath returns the path of the page that lists a user's sessions.
func DevicesPath(prefix string) string { return pathsWithPrefix(prefix).Devices }

// ValidatePrefix returns an error if prefix is not a valid path prefix for the pages.
func ValidatePrefix(prefix string) error {
	return protocol.ValidatePath(strings.TrimSuffix(prefix, "/"))
}

// New returns the pages as a protocol backed by service. An error names the file and line of an invalid template.
func New(c Config, service Service) (protocol.Protocol, error) {
	t, err := loadTemplates(c.Dir)
	if err != nil {
		return protocol.Protocol{}, err
	}
	p := &pageHandler{
		service: service, paths: pathsWithPrefix(c.Prefix), templates: t, clients: c.Providers,
		organization: c.Organization, siteKeys: c.SiteKeys, rememberMe: c.RememberMe,
	}
	if p.sites, err = newSiteRegistry(c); err != nil {
		return protocol.Protocol{}, err
	}
	route := func(path string, get, post formHandler) protocol.Route {
		methods := []string{http.MethodGet}
		if post != nil {
			methods = append(methods, http.MethodPost)
		}
		serve := p.rejectUnlistedHost(dispatchByMethod(get, post))
		return protocol.Route{Path: path, Methods: methods, Serve: serve, Fail: p.errorResponse}
	}
	accountRoute := func(path string, get, post accountHandler) protocol.Route {
		return route(path, p.atRegisteredSite(p.redirectToLoginHost(path), p.requireLogin(path, get)),
			p.requireLogin(path, post))
	}
	revoking := func(r protocol.Route) protocol.Route {
		r.Revokes = true
		return r
	}
	pages := protocol.Protocol{
		Name: Name, PerSite: true,
		Operations: []string{
			pageLogin, pageLogout, pageDevices, pageForbidden, pagePassword, pageHandoff,
			pageFactors, pagePrompt, pageRecoveryCodes, pageSiteKey, pageUser, pageSetup,
		},
		Routes: []protocol.Route{
			route(p.paths.Login, p.showLogin, p.atRegisteredSite(p.showLogin, p.logIn)),
			revoking(route(p.paths.Logout, p.showLogout, p.logOut)),
			revoking(accountRoute(p.paths.Devices, p.showDevicesPage, p.changeDevices)),
			accountRoute(p.paths.Password, p.showPasswordPage, p.changePassword),
			accountRoute(p.paths.Factors, p.showFactorsPage, p.changeFactors),
			route(p.paths.Setup, p.atRegisteredSite(p.showLogin, p.showSetupPage),
				p.atRegisteredSite(p.showLogin, p.completeSetup)),
			route(p.paths.Handoff, p.issueCode, nil),
			route(p.paths.Redeem, p.redeemCode, nil),
			route(p.paths.Forbidden, p.showForbidden, p.showForbidden),
			{
				Path: p.paths.User, Methods: []string{http.MethodGet}, Serve: p.rejectUnlistedHost(p.showUser),
				Fail: userErrorResponse,
			},
		},
	}
	for _, client := range c.Providers {
		l := providerLogin{pages: p, client: client, path: strings.TrimSuffix(c.Prefix, "/") + "/oidc/" + client.Name()}
		p.providers = append(p.providers, l)
		if client.Name() == c.LoginProvider {
			p.loginProvider = &l
		}
		pages.Routes = append(pages.Routes,
			route(l.path, p.atRegisteredSite(p.showLogin, l.finish), p.atRegisteredSite(p.showLogin, l.start)))
	}
	return pages, nil
}

// requestHandler is the type of protocol.Route.Serve.
type requestHandler = func(context.Context, *protocol.Request) (protocol.Response, error)

// formHandler handles one request, given its form values (POST) or query values (GET).
type formHandler func(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error)

// dispatchByMethod parses the query or form and dispatches to get or post. It rejects cross-origin POSTs.
func dispatchByMethod(get, post formHandler) requestHandler {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		if r.Method != http.MethodPost {
			query, err := protocol.ParseForm(r.Query)
			if err != nil {
				return protocol.Response{}, err
			}
			return get(ctx, r, query)
		}
		if !r.SameOrigin {
			return protocol.Response{}, errCrossOrigin()
		}
		form, err := protocol.ParseForm(string(r.Body))
		if err != nil {
			return protocol.Response{}, err
		}
		return post(ctx, r, form)
	}
}

// fieldOrigin is the error field for a rejected cross-origin form.
const fieldOrigin = "origin"

func errCrossOrigin() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: fieldOrigin,
		Message: "the form must be sent by a page of this host, over HTTPS: neither Sec-Fetch-Site nor Origin confirms that"}
}

// callWithCookieSessionKey returns the request's call with the key from its cookie.
func callWithCookieSessionKey(r *protocol.Request) contract.Call {
	c := r.Call
	c.Key = r.Cookie
	return c
}

// currentSession looks up the session of the request's cookie. It returns false if no user is logged in.
func (p *pageHandler) currentSession(ctx context.Context, r *protocol.Request) (session.CheckResult, bool, error) {
	if r.Cookie.IsZero() {
		return session.CheckResult{}, false, nil
	}
	c := callWithCookieSessionKey(r)
	c.NoAttributes = true
	checked, err := p.service.Peek(ctx, c)
	anonymous := err == nil && checked.Anonymous
	if session.CodeOf(err) == session.CodeUnauthenticated || anonymous {
		return session.CheckResult{}, false, nil
	}
	return checked, err == nil, err
}

// redirect returns a 303 redirect.
func redirect(operation, location string) protocol.Response {
	return protocol.Response{
		Status: http.StatusSeeOther, Header: http.Header{
			"Location": {location},
		}, ContentType: contentType, Operation: operation,
	}
}

// safeReturnPath returns the page to show after login, or "" if none is given or it could be on another host.
func safeReturnPath(form url.Values) string { return protocol.SafeReturnPath(form.Get("return_to")) }
