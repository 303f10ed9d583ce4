package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Path is the console's root path.
const Path = protocol.ConsolePath

const (
	loginPath = Path + "/login"

	// headerPart requests only the dynamic part of a page. The value partRefresh marks an automatic refresh, which does
	// not keep the admin's session alive.
	headerPart  = "Console-Part"
	partRefresh = "refresh"
)

// Service is the part of the session service that the console uses.
type Service interface {
	contract.Users
	contract.Applications
	contract.AdminReports
	Login(context.Context, contract.Call, session.Login) (session.IssuedSession, error)
	Logout(context.Context, contract.Call) (session.ResponseMeta, error)
	ProviderSessionOf(session.ID) *contract.ProviderSession
	Peek(context.Context, contract.Call) (session.CheckResult, error)
	Identify(context.Context, contract.Call) (contract.IdentifyResult, error)
	Authorize(context.Context, contract.Call, contract.Scope) error
	ListSessions(context.Context, contract.Call, session.Filter, session.PageRequest) (session.SessionList, error)
	ListAuthenticatedSessions(
		context.Context, contract.Call, session.Filter, session.PageRequest,
	) (session.SessionList, error)
	GetSession(context.Context, contract.Call, session.ID) (session.CheckResult, error)
	RevokeSession(context.Context, contract.Call, session.ID) (session.ResponseMeta, error)
	RevokeUserSessions(context.Context, contract.Call, string, session.UserSessionFilter) (session.RevokeResult, error)
	SearchUsers(context.Context, contract.Call, contract.UserFilter, session.PageRequest) (session.UserList, error)
	GetSecondFactors(context.Context, contract.Call, string) (contract.SecondFactorList, error)
	ListGroups(context.Context, contract.Call) (contract.GroupList, error)
	ListPolicies(context.Context, contract.Call) (session.PolicyList, error)
	GetPolicy(context.Context, contract.Call, string) (session.PolicyResult, error)
	CreatePolicy(context.Context, contract.Call, string) (session.PolicyResult, error)
	PatchPolicy(context.Context, contract.Call, string, session.PolicyChange) (session.PolicyResult, error)
	ClusterStatus(context.Context, contract.Call) (session.ClusterStatus, error)
	Ready(local bool) error
}

// console serves one node. It is immutable after New.
type console struct {
	service   Service
	templates *templates
	providers []*idp.Client
}

// adminRequest is one parsed console request.
type adminRequest struct {
	contract.Call
	form    url.Values // form values from the body, or else from the query string
	partial bool       // only the dynamic part is requested
	pageURL string     // for forms that return to this page; "" on a POST
	redis   protocol.RedisEndpoint
	admin   session.CheckResult
	// rejectedForm is the form to show again with the error of its submission; nil = show the error page.
	rejectedForm *formView
	err          error // why part of the page is missing, for the server log
}

// pageSpec is a console page. Its name is its operation in metrics and, unless it is an action, its template name.
type pageSpec struct {
	name, path string
	// show returns the template data.
	show func(ctx context.Context, v *adminRequest) (any, error)
	// submit processes a form. It is nil if the page has no form.
	submit func(ctx context.Context, v *adminRequest) (submitResult, error)
	// isAction marks a page whose show returns a formView.
	isAction bool
	// noQuorum marks a page that must work without a quorum, so the console cannot require authentication to succeed
	// first. The service authorizes the request.
	noQuorum bool
}

// submitResult is the response to a form that succeeded.
type submitResult struct {
	redirectTo string
	// page is shown with data instead of a redirect, so that a key or a cookie is never part of a URL.
	page string
	data any
}

// New returns the console as a protocol backed by service. Its login page offers the providers.
func New(service Service, providers ...*idp.Client) (protocol.Protocol, error) {
	c := &console{service: service, providers: providers}
	pages := []pageSpec{
		{name: "sessions", path: Path, show: c.showSessions},
		{name: "session", path: Path + "/session", show: c.showSession},
		{name: "users", path: usersPath, show: c.showUsers},
		{name: "groups", path: Path + "/groups", show: c.showGroups},
		{name: "group", path: Path + "/group", show: c.showGroup},
		{name: "application", path: Path + "/application", show: c.showApplication},
		{name: "audit", path: Path + "/audit", show: c.showAuditLog},
		{name: "user", path: Path + "/user", show: c.showUser},
		{name: "end", path: Path + "/end", show: c.showRevokeConfirmation, submit: c.revokeSessions},
		{name: "applications", path: Path + "/applications", show: c.showApplications},
		{name: "policies", path: Path + "/policies", show: c.showPolicies},
		{name: "policy", path: Path + "/policy", show: c.showPolicy, submit: c.savePolicy},
		{name: "activity", path: Path + "/activity", show: c.showActivity},
		{name: "cluster", path: Path + "/cluster", show: c.showCluster, noQuorum: true},
	}
	p := protocol.Protocol{Name: protocol.ConsoleName, Operations: []string{pageLogin, pageLogout}}
	names := []string{pageLogin, pageProblem, pageContinue, pageForm, pageKey, pageLink, pageLookup}
	for _, one := range pages {
		names = append(names, one.name)
	}
	for _, a := range slices.Concat(c.userActions(), c.groupActions(), c.applicationActions(), c.policyActions()) {
		pages = append(pages, c.actionPage(a))
	}
	for _, one := range pages {
		p.Operations = append(p.Operations, one.name)
		route := c.newRoute(one.path, c.pageHandler(one), one.submit != nil)
		route.Revokes = true // many forms can end sessions
		p.Routes = append(p.Routes, route)
	}
	logout := c.newRoute(Path+"/logout", c.logOut, true)
	logout.Revokes = true
	p.Routes = append(p.Routes,
		c.newRoute(Path+"/", func(context.Context, *protocol.Request) (protocol.Response, error) {
			return redirect("", Path), nil
		}, false),
		c.newRoute(loginPath, c.handleLogin, true),
		logout,
	)
	for _, client := range providers {
		p.Routes = append(p.Routes, c.newRoute(providerPath(client), c.providerHandler(client), true))
	}
	var err error
	c.templates, err = parseTemplates(names)
	return p, err
}

type handlerFunc func(context.Context, *protocol.Request) (protocol.Response, error)

func (c *console) newRoute(path string, handler handlerFunc, acceptsForm bool) protocol.Route {
	r := protocol.Route{Path: path, Methods: []string{http.MethodGet}, Serve: handler, Fail: c.errorResponse}
	if acceptsForm {
		r.Methods = append(r.Methods, http.MethodPost)
	}
	return r
}

// pageHandler returns the handler that renders a page or submits its form. Unauthenticated requests are sent to the
// login page.
func (c *console) pageHandler(p pageSpec) handlerFunc {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		v, err := parseRequest(r)
		if r.Method != http.MethodPost {
			v.pageURL = p.path
			if query := queryWithParam(v.form, "", ""); query != "" {
				v.pageURL += "?" + query
			}
		}
		if err == nil {
			err = c.authenticateAdmin(ctx, v, p.noQuorum)
		}
		var resp protocol.Response
		if err == nil {
			resp, err = c.servePage(ctx, p, r.Method, v)
		}
		switch {
		case err == nil:
			return resp, nil
		case session.CodeOf(err) == session.CodeReauthenticate:
			query := url.Values{"return_to": {p.returnURL(r, v)}, "user": {v.admin.User}, "again": {"1"}}
			return redirect(p.name, loginPath+"?"+query.Encode()), nil
		case session.CodeOf(err) != session.CodeUnauthenticated:
			return protocol.Response{}, &errorWithRequest{request: v, err: err}
		case v.partial:
			// the browser's script then reloads the whole page, which redirects to the login page
			return protocol.Response{}, err
		}
		return redirect(p.name, loginPath+"?"+url.Values{"return_to": {p.returnURL(r, v)}}.Encode()), nil
	}
}

// returnURL returns the page to show after login. For a form, that is the page that showed the form.
func (p pageSpec) returnURL(r *protocol.Request, req *adminRequest) string {
	if r.Method == http.MethodPost {
		return consolePathOrStart(cmp.Or(req.form.Get(fieldFormURL), req.form.Get("return_to")))
	}
	if r.Query != "" {
		return p.path + "?" + r.Query
	}
	return p.path
}

func (c *console) servePage(
	ctx context.Context, p pageSpec, method string, req *adminRequest,
) (resp protocol.Response, err error) {
	var data any
	page := p.name
	if p.isAction {
		page = pageForm
	}
	if method == http.MethodPost {
		var result submitResult
		if result, err = p.submit(ctx, req); err == nil && result.page == "" {
			return redirect(p.name, result.redirectTo), nil
		}
		page, data = result.page, result.data
	} else {
		data, err = p.show(ctx, req)
	}
	if err != nil {
		return resp, err
	}
	resp = c.templates.render(http.StatusOK, req.templateData(page, data), req.partial)
	resp.Operation, resp.Err = p.name, cmp.Or(resp.Err, req.err)
	return resp, nil
}

// parseRequest parses a console request. It rejects cross-origin forms.
func parseRequest(r *protocol.Request) (*adminRequest, error) {
	v := &adminRequest{Call: r.Call, partial: r.Header.Get(headerPart) != "", redis: r.Redis}
	v.Key = keyFromCookie(r.Header)
	if r.Header.Get(headerPart) == partRefresh {
		v.Consistency = contract.Local
	}
	text := r.Query
	if r.Method == http.MethodPost {
		if !r.SameOrigin {
			return v, errCrossOrigin()
		}
		text = string(r.Body)
	}
	var err error
	v.form, err = protocol.ParseForm(text)
	return v, err
}

// authenticateAdmin identifies the caller and applies requireConsoleRole, even where other APIs would let users list
// their own sessions.
func (c *console) authenticateAdmin(ctx context.Context, req *adminRequest, worksWithoutQuorum bool) error {
	if req.Key.IsZero() {
		return session.ErrUnauthenticated()
	}
	caller := req.Call
	if worksWithoutQuorum {
		caller.Consistency = contract.Local
	}
	var err error
	req.admin, err = c.service.Peek(ctx, caller)
	switch {
	case worksWithoutQuorum && err != nil && session.CodeOf(err) != session.CodeUnauthenticated:
		return nil
	case err != nil:
		return err
	}
	return requireConsoleRole(req.admin.Roles)
}

// can reports whether the admin's roles grant a scope. It only decides which controls a page shows: the service
// authorizes every request.
func (req *adminRequest) can(scope contract.Scope) bool {
	return contract.ScopesOfRoles(req.admin.Roles).Has(scope)
}

// scopeToRevoke returns the scope that the admin needs to revoke the sessions of a user.
func (req *adminRequest) scopeToRevoke(user string) contract.Scope {
	if user == req.admin.User {
		return contract.ScopeRevokeOwn
	}
	return contract.ScopeRevoke
}

// requireConsoleRole returns CodeForbidden unless one of the roles may read what the console shows.
func requireConsoleRole(roles []session.Role) error {
	if !contract.ScopesOfRoles(roles).Has(contract.ScopeRead) {
		return session.Errorf(session.CodeForbidden,
			"the console requires the role admin, helpdesk or readonly, which this user does not have")
	}
	return nil
}

func errCrossOrigin() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "origin",
		Message: "The form was not sent by a page of this host over HTTPS. Nothing was changed"}
}

// redirect returns a redirect to another console page.
func redirect(operation, location string) protocol.Response {
	return protocol.Response{
		Status: http.StatusSeeOther, Header: http.Header{
			"Location": {location},
		}, ContentType: contentType, Operation: operation,
	}
}

// formReturnPath returns the console page that a form returns to. The default is the start page.
func formReturnPath(form url.Values) string { return consolePathOrStart(form.Get("return_to")) }

// consolePathOrStart returns an untrusted URL if it is a page of the console, and otherwise the start page.
func consolePathOrStart(untrusted string) string {
	to := protocol.SafeReturnPath(untrusted)
	at, err := url.Parse(to)
	if err != nil || at.Path != path.Clean(at.Path) {
		return Path
	}
	if at.Path != Path && !strings.HasPrefix(at.Path, Path+"/") {
		return Path
	}
	return to
}
