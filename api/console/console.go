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

// Path is where the console begins.
const Path = protocol.ConsolePath

const (
	loginPath = Path + "/login"

	// headerPart asks for the part of a page that changes. partRefresh says that no person has asked: the admin's session
	// is not kept alive by it.
	headerPart  = "Console-Part"
	partRefresh = "refresh"
)

// Service is the part of the session service that the console uses.
type Service interface {
	Login(context.Context, session.Call, session.Login) (session.Issued, error)
	Logout(context.Context, session.Call) (session.Meta, error)
	Look(context.Context, session.Call) (session.Checked, error)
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

// console serves one node. It is not changed after New.
type console struct {
	service   Service
	templates *templates
}

// visit is one request of an admin.
type visit struct {
	session.Call
	form  url.Values // of the body, or else of the query
	part  bool       // only what changes is asked for
	here  string     // the address of the page, for forms that lead back to it; "" = a form was sent
	admin session.Checked
	err   error // why a part of the page is missing, for the server's log
}

// page is one of the console's. Its name is that of its template, and of its operation in metrics.
type page struct {
	name, path string
	// show returns what the template gets.
	show func(ctx context.Context, v *visit) (any, error)
	// do carries out a form, and returns the path that the browser shows next; nil = the page has no form.
	do func(ctx context.Context, v *visit) (to string, err error)
	// open: the page answers without a majority of servers, and so cannot ask first who is there. The service judges it.
	open bool
}

// New returns the console before a service.
func New(service Service) (protocol.Protocol, error) {
	c := &console{service: service}
	pages := []page{
		{name: "sessions", path: Path, show: c.showSessions},
		{name: "user", path: Path + "/user", show: c.showUser},
		{name: "end", path: Path + "/end", show: c.askEnd, do: c.end},
		{name: "applications", path: Path + "/applications", show: c.showApplications},
		{name: "policies", path: Path + "/policies", show: c.showPolicies},
		{name: "policy", path: Path + "/policy", show: c.showPolicy, do: c.savePolicy},
		{name: "activity", path: Path + "/activity", show: c.showActivity},
		{name: "cluster", path: Path + "/cluster", show: c.showCluster, open: true},
	}
	p := protocol.Protocol{Name: protocol.ConsoleName, Operations: []string{pageLogin, pageLogout}}
	names := []string{pageLogin, pageProblem}
	for _, one := range pages {
		names = append(names, one.name)
		p.Operations = append(p.Operations, one.name)
		p.Routes = append(p.Routes, c.route(one.path, c.serve(one), one.do != nil))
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

type serve func(context.Context, *protocol.Request) (protocol.Response, error)

func (c *console) route(path string, s serve, form bool) protocol.Route {
	r := protocol.Route{Path: path, Methods: []string{http.MethodGet}, Serve: s, Fail: c.fail}
	if form {
		r.Methods = append(r.Methods, http.MethodPost)
	}
	return r
}

// serve lets admins see a page, or send its form. Others log in first.
func (c *console) serve(p page) serve {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		v, err := read(r)
		if r.Method != http.MethodPost {
			v.here = p.path
			if query := with(v.form, "", ""); query != "" {
				v.here += "?" + query
			}
		}
		if err == nil {
			err = c.enter(ctx, v, p.open)
		}
		var answer protocol.Response
		if err == nil {
			answer, err = c.answer(ctx, p, r.Method, v)
		}
		switch {
		case err == nil:
			return answer, nil
		case session.CodeOf(err) != session.CodeUnauthenticated:
			return protocol.Response{}, &failure{visit: v, err: err}
		case v.part:
			return protocol.Response{}, err // the script loads the whole page, and so comes to the log-in
		}
		return redirect(p.name, loginPath+"?"+url.Values{"return_to": {p.address(r, v)}}.Encode()), nil
	}
}

// address is where the browser comes back to after a log-in. A form leads to the page that it would have led to.
func (p page) address(r *protocol.Request, v *visit) string {
	if r.Method == http.MethodPost {
		return returnPath(v.form)
	}
	if r.Query != "" {
		return p.path + "?" + r.Query
	}
	return p.path
}

func (c *console) answer(ctx context.Context, p page, method string, v *visit) (protocol.Response, error) {
	if method == http.MethodPost {
		to, err := p.do(ctx, v)
		return redirect(p.name, to), err
	}
	data, err := p.show(ctx, v)
	if err != nil {
		return protocol.Response{}, err
	}
	answer := c.templates.show(http.StatusOK, v.frame(p.name, data), v.part)
	answer.Err = cmp.Or(answer.Err, v.err)
	return answer, nil
}

// read understands a request. A form counts only if a page of this host has sent it.
func read(r *protocol.Request) (*visit, error) {
	v := &visit{Call: r.Call, part: r.Header.Get(headerPart) != ""}
	v.Key = keyOf(r.Header)
	if r.Header.Get(headerPart) == partRefresh {
		v.Consistency = session.Local
	}
	text := r.Query
	if r.Method == http.MethodPost {
		if !r.SameOrigin {
			return v, errOtherSite()
		}
		text = string(r.Body)
	}
	var err error
	if v.form, err = url.ParseQuery(text); err != nil {
		return v, session.Invalid("", "the form cannot be read")
	}
	return v, nil
}

// enter finds out who asks. A user may see its own sessions anywhere else; the console is for admins alone.
func (c *console) enter(ctx context.Context, v *visit, open bool) error {
	if v.Key.IsZero() {
		return session.ErrUnauthenticated()
	}
	who := v.Call
	if open {
		who.Consistency = session.Local
	}
	var err error
	v.admin, err = c.service.Look(ctx, who)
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

func errOtherSite() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "origin",
		Message: "The form was not sent by a page of this host over HTTPS. Nothing was done"}
}

// redirect lets the browser show another page of the console.
func redirect(operation, to string) protocol.Response {
	return protocol.Response{
		Status: http.StatusSeeOther, Header: http.Header{"Location": {to}}, ContentType: contentType, Operation: operation,
	}
}

// returnPath is the page of the console to which a form leads back; the first one if it names none.
func returnPath(form url.Values) string {
	to := protocol.ReturnPath(form.Get("return_to"))
	at, err := url.Parse(to)
	if err != nil || at.Path != Path && !strings.HasPrefix(at.Path, Path+"/") || at.Path != path.Clean(at.Path) {
		return Path
	}
	return to
}
