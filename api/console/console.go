package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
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
	Login(context.Context, session.Call, session.Login) (session.Issued, error)
	Logout(context.Context, session.Call) (session.Meta, error)
	Peek(context.Context, session.Call) (session.Checked, error)
	Identify(context.Context, session.Call) (session.Identified, error)
	ListSessions(context.Context, session.Call, session.Filter, session.Page) (session.SessionList, error)
	GetSession(context.Context, session.Call, session.ID) (session.Checked, error)
	RevokeSession(context.Context, session.Call, session.ID) (session.Meta, error)
	RevokeUserSessions(context.Context, session.Call, string, session.UserSessions) (session.Revoked, error)
	GetUser(context.Context, session.Call, string) (session.UserResult, error)
	History(context.Context, session.Call, session.HistoryQuery) (session.History, error)
	ListPolicies(context.Context, session.Call) (session.PolicyList, error)
	GetPolicy(context.Context, session.Call, string) (session.PolicyResult, error)
	PatchPolicy(context.Context, session.Call, string, session.PolicyChange) (session.PolicyResult, error)
	PreviewPolicy(context.Context, session.Call, string, session.PolicyChange) (session.PolicyPreview, error)
	ListApplications(context.Context, session.Call) ([]session.Application, session.Meta, error)
	Activity(context.Context, session.Call) (session.Activity, error)
	ClusterStatus(context.Context, session.Call) (session.ClusterStatus, error)
	Ready(local bool) error
}

// console serves one node. It is immutable after New.
type console struct {
	service   Service
	templates *templates
}

// adminRequest is one parsed console request.
type adminRequest struct {
	session.Call
	form    url.Values // from the body, or else from the query
	partial bool       // only the dynamic part is requested
	pageURL string     // for forms that return to this page; "" on a POST
	admin   session.Checked
	err     error // why part of the page is missing, for the server log
}

// page is a console page. Its name is also its template name and its operation in metrics.
type page struct {
	name, path string
	// show returns the template data.
	show func(ctx context.Context, v *adminRequest) (any, error)
	// submit processes a form and returns the redirect path. It is nil if the page has no form.
	submit func(ctx context.Context, v *adminRequest) (to string, err error)
	// noQuorum pages work without a quorum, so the console cannot authenticate first. The service authorizes the request.
	noQuorum bool
}

// New returns the console as a protocol backed by service.
func New(service Service) (protocol.Protocol, error) {
	c := &console{service: service}
	pages := []page{
		{name: "sessions", path: Path, show: c.showSessions},
		{name: "user", path: Path + "/user", show: c.showUser},
		{name: "end", path: Path + "/end", show: c.confirmRevoke, submit: c.revoke},
		{name: "applications", path: Path + "/applications", show: c.showApplications},
		{name: "policies", path: Path + "/policies", show: c.showPolicies},
		{name: "policy", path: Path + "/policy", show: c.showPolicy, submit: c.savePolicy},
		{name: "activity", path: Path + "/activity", show: c.showActivity},
		{name: "cluster", path: Path + "/cluster", show: c.showCluster, noQuorum: true},
	}
	p := protocol.Protocol{Name: protocol.ConsoleName, Operations: []string{pageLogin, pageLogout}}
	names := []string{pageLogin, pageProblem}
	for _, one := range pages {
		names = append(names, one.name)
		p.Operations = append(p.Operations, one.name)
		p.Routes = append(p.Routes, c.route(one.path, c.serve(one), one.submit != nil))
	}
	p.Routes = append(p.Routes,
		c.route(Path+"/", func(context.Context, *protocol.Request) (protocol.Response, error) {
			return redirect("", Path), nil
		}, false),
		c.route(loginPath, c.login, true),
		c.route(Path+"/logout", c.logOut, true),
	)
	var err error
	c.templates, err = parseTemplates(names)
	return p, err
}

type handlerFunc func(context.Context, *protocol.Request) (protocol.Response, error)

func (c *console) route(path string, s handlerFunc, form bool) protocol.Route {
	r := protocol.Route{Path: path, Methods: []string{http.MethodGet}, Serve: s, Fail: c.fail}
	if form {
		r.Methods = append(r.Methods, http.MethodPost)
	}
	return r
}

// serve returns the handler that renders a page or submits its form. Unauthenticated requests are sent to the login
// page.
func (c *console) serve(p page) handlerFunc {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		v, err := parseRequest(r)
		if r.Method != http.MethodPost {
			v.pageURL = p.path
			if query := queryWith(v.form, "", ""); query != "" {
				v.pageURL += "?" + query
			}
		}
		if err == nil {
			err = c.authenticate(ctx, v, p.noQuorum)
		}
		var resp protocol.Response
		if err == nil {
			resp, err = c.respond(ctx, p, r.Method, v)
		}
		switch {
		case err == nil:
			return resp, nil
		case session.CodeOf(err) != session.CodeUnauthenticated:
			return protocol.Response{}, &failure{request: v, err: err}
		case v.partial:
			return protocol.Response{}, err // the script reloads the page, which leads to the login
		}
		return redirect(p.name, loginPath+"?"+url.Values{"return_to": {p.returnURL(r, v)}}.Encode()), nil
	}
}

// returnURL returns the page to show after login. For a form, that is the form's return path.
func (p page) returnURL(r *protocol.Request, v *adminRequest) string {
	if r.Method == http.MethodPost {
		return returnPath(v.form)
	}
	if r.Query != "" {
		return p.path + "?" + r.Query
	}
	return p.path
}

func (c *console) respond(ctx context.Context, p page, method string, v *adminRequest) (protocol.Response, error) {
	if method == http.MethodPost {
		to, err := p.submit(ctx, v)
		return redirect(p.name, to), err
	}
	data, err := p.show(ctx, v)
	if err != nil {
		return protocol.Response{}, err
	}
	resp := c.templates.render(http.StatusOK, v.frame(p.name, data), v.partial)
	resp.Err = cmp.Or(resp.Err, v.err)
	return resp, nil
}

// parseRequest parses a console request. It rejects cross-origin forms.
func parseRequest(r *protocol.Request) (*adminRequest, error) {
	v := &adminRequest{Call: r.Call, partial: r.Header.Get(headerPart) != ""}
	v.Key = cookieKey(r.Header)
	if r.Header.Get(headerPart) == partRefresh {
		v.Consistency = session.Local
	}
	text := r.Query
	if r.Method == http.MethodPost {
		if !r.SameOrigin {
			return v, errCrossOrigin()
		}
		text = string(r.Body)
	}
	var err error
	if v.form, err = url.ParseQuery(text); err != nil {
		return v, session.Invalid("", "the form is malformed")
	}
	return v, nil
}

// authenticate identifies the caller and requires the admin role, although other APIs let users list their sessions.
func (c *console) authenticate(ctx context.Context, v *adminRequest, open bool) error {
	if v.Key.IsZero() {
		return session.ErrUnauthenticated()
	}
	caller := v.Call
	if open {
		caller.Consistency = session.Local
	}
	var err error
	v.admin, err = c.service.Peek(ctx, caller)
	switch {
	case open && err != nil && session.CodeOf(err) != session.CodeUnauthenticated:
		return nil
	case err != nil:
		return err
	case !slices.Contains(v.admin.Roles, session.RoleAdmin):
		return session.ErrNeedsRole(session.RoleAdmin)
	}
	return nil
}

func errCrossOrigin() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "origin",
		Message: "The form was not sent by a page of this host over HTTPS. Nothing was changed"}
}

// redirect returns a redirect to another console page.
func redirect(operation, to string) protocol.Response {
	return protocol.Response{
		Status: http.StatusSeeOther, Header: http.Header{"Location": {to}}, ContentType: contentType, Operation: operation,
	}
}

// returnPath returns the console page that a form returns to. The default is the start page.
func returnPath(form url.Values) string {
	to := protocol.ReturnPath(form.Get("return_to"))
	at, err := url.Parse(to)
	if err != nil || at.Path != Path && !strings.HasPrefix(at.Path, Path+"/") || at.Path != path.Clean(at.Path) {
		return Path
	}
	return to
}
