package pages

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// Name of the pages, as metrics and the log have it.
const Name = "pages"

// DefaultPrefix of the paths of all pages.
const DefaultPrefix = protocol.BrowsersPrefix

// Config says where the pages stand and what they look like.
type Config struct {
	// Prefix of the pages' paths. The proxy of a protected site passes all that is below it on. Default DefaultPrefix.
	Prefix string
	// Folder has files that replace those of the same name in templates/. "" = none are replaced.
	Folder string
}

// Service is the part of the session service that the pages use.
type Service interface {
	Login(context.Context, session.Call, session.Login) (session.Issued, error)
	Logout(context.Context, session.Call) (session.Meta, error)
	Look(context.Context, session.Call) (session.Checked, error)
	Reauthenticate(context.Context, session.Call, session.Proof) (session.Issued, error)
	Rotate(context.Context, session.Call) (session.Issued, error)
	ListSessions(context.Context, session.Call, session.Filter, session.Page) (session.SessionList, error)
	RevokeSession(context.Context, session.Call, session.ID) (session.Meta, error)
	RevokeUserSessions(context.Context, session.Call, string, session.UserSessions) (session.Revoked, error)
	Ready(local bool) error
}

// pages serves one node. It is not changed after New.
type pages struct {
	service   Service
	paths     paths
	templates *templates
}

// paths are where the pages stand.
type paths struct{ Login, Logout, Devices string }

func pathsBelow(prefix string) paths {
	prefix = strings.TrimSuffix(prefix, "/")
	return paths{Login: prefix + "/login", Logout: prefix + "/logout", Devices: prefix + "/devices"}
}

// LoginPath is where the log-in page stands.
func LoginPath(prefix string) string { return pathsBelow(prefix).Login }

// DevicesPath is where people see their sessions.
func DevicesPath(prefix string) string { return pathsBelow(prefix).Devices }

// ValidatePrefix tells whether pages can stand below prefix.
func ValidatePrefix(prefix string) error {
	return protocol.ValidatePath(strings.TrimSuffix(prefix, "/"))
}

// New returns the pages before a service. An error names the file, and the line, of a template that cannot be used.
func New(c Config, service Service) (protocol.Protocol, error) {
	t, err := loadTemplates(c.Folder)
	if err != nil {
		return protocol.Protocol{}, err
	}
	p := &pages{service: service, paths: pathsBelow(c.Prefix), templates: t}
	route := func(path string, get, post serve) protocol.Route {
		return protocol.Route{
			Path: path, Methods: []string{http.MethodGet, http.MethodPost}, Serve: byMethod(get, post), Fail: p.fail,
		}
	}
	return protocol.Protocol{
		Name: Name, Operations: []string{pageLogin, pageLogout, pageDevices},
		Routes: []protocol.Route{
			route(p.paths.Login, p.showLogin, p.logIn),
			route(p.paths.Logout, p.showLogout, p.logOut),
			route(p.paths.Devices, p.forMember(p.showDevices), p.forMember(p.endDevices)),
		},
	}, nil
}

// serve answers one request with the values of its form, or without one of its query.
type serve func(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error)

// byMethod lets a page show itself on GET, and do something on POST.
func byMethod(get, post serve) func(context.Context, *protocol.Request) (protocol.Response, error) {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		if r.Method != http.MethodPost {
			query, err := url.ParseQuery(r.Query)
			if err != nil {
				return protocol.Response{}, session.Invalid("", "the address has a query that cannot be read")
			}
			return get(ctx, r, query)
		}
		if !r.SameOrigin {
			return protocol.Response{}, errOtherSite()
		}
		form, err := url.ParseQuery(string(r.Body))
		if err != nil {
			return protocol.Response{}, session.Invalid("", "the form cannot be read")
		}
		return post(ctx, r, form)
	}
}

// fieldOrigin is the field of the refusal of a form that may be another site's.
const fieldOrigin = "origin"

func errOtherSite() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: fieldOrigin,
		Message: "the form must be sent by a page of this host, over HTTPS: neither Sec-Fetch-Site nor Origin says so"}
}

// call is the request's, with the key of its cookie.
func call(r *protocol.Request) session.Call {
	c := r.Call
	c.Key = r.Cookie
	return c
}

// current looks for the session of the request's cookie; false = nobody is logged in.
func (p *pages) current(ctx context.Context, r *protocol.Request) (session.Checked, bool, error) {
	if r.Cookie.IsZero() {
		return session.Checked{}, false, nil
	}
	checked, err := p.service.Look(ctx, call(r))
	if session.CodeOf(err) == session.CodeUnauthenticated || err == nil && checked.Visitor {
		return session.Checked{}, false, nil
	}
	return checked, err == nil, err
}

// redirect answers a form: the browser shows the page at an address of this host next.
func redirect(operation, to string) protocol.Response {
	return protocol.Response{
		Status: http.StatusSeeOther, Header: http.Header{"Location": {to}}, ContentType: contentType, Operation: operation,
	}
}

// returnTo is the page to which a log-in leads back: "" = none is named, or one that could be of another host.
func returnTo(form url.Values) string { return protocol.ReturnPath(form.Get("return_to")) }
