package console

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// sessionView is the template data for the details of a session. It omits the attributes, which may be personal data.
type sessionView struct {
	session.CheckResult
	Row                    sessionRow
	ValidAt                string
	LoginMethods           []string
	Authenticated, Expires displayTime
	Timeouts               session.Policy
	Children               []sessionRow
	MoreChildren           bool // the user has too many sessions to find all children
	Ended                  int
	History                historyView
}

func (c *console) showSession(ctx context.Context, req *adminRequest) (any, error) {
	id, err := session.ParseID(req.form.Get("id"))
	if err != nil {
		return nil, err
	}
	found, err := c.service.GetSession(ctx, req.Call, id)
	if err != nil {
		return nil, err
	}
	now := req.admin.At
	view := sessionView{
		CheckResult: found, Row: newSessionRow(found.Session, req, now), ValidAt: describeAudience(found.Session),
		Authenticated: displayTime{found.AuthTime, now}, Expires: displayTime{found.ExpiresAt, now}, Ended: req.ended(),
	}
	for _, m := range found.Methods {
		view.LoginMethods = append(view.LoginMethods, describeMethod(m))
	}
	if found.SecondFactor {
		view.LoginMethods = append(view.LoginMethods, "second factor")
	}
	policy, err := c.service.GetPolicy(ctx, req.Call, found.Policy)
	view.Timeouts = policy.Policy
	if err == nil && !found.Anonymous {
		err = c.loadChildSessions(ctx, req, &view)
	}
	if err == nil {
		view.History, err = c.loadHistory(ctx, req, Path+"/session", session.HistoryQuery{Session: id})
	}
	return view, err
}

func (c *console) loadChildSessions(ctx context.Context, req *adminRequest, view *sessionView) error {
	list, err := c.service.ListSessions(ctx, req.Call, session.Filter{User: view.User},
		session.PageRequest{Limit: session.MaxPageSize, Newest: true})
	children := slices.DeleteFunc(list.Items, func(s session.Session) bool { return s.Parent != view.ID })
	view.Children = sortByLastUse(newSessionRows(children, req, req.admin.At))
	view.MoreChildren = list.NextCursor != ""
	return err
}

// describeAudience says where the key of a session is valid.
func describeAudience(s session.Session) string {
	keySite, isSiteKey := s.Audience.KeySite()
	switch site, isSite := s.Audience.Site(); {
	case isSiteKey:
		return "the site " + keySite + ", by Basic authentication"
	case s.Application != "":
		return "the application " + s.Application
	case isSite:
		return "the site " + site
	case s.Audience == session.AudienceAPI:
		return "the REST API"
	case s.Audience == session.AudienceConsole:
		return "the console"
	}
	return "the " + string(s.Audience) + " protocol"
}

func describeMethod(m session.Method) string {
	switch m {
	case session.MethodDirectory:
		return "directory password"
	case session.MethodDelegation:
		return "delegated by the parent session"
	case session.MethodOIDC:
		return "OpenID Connect"
	case session.MethodService:
		return "trusted login by a service"
	case session.MethodSiteKey:
		return "site key, created by the user"
	case session.MethodPassword:
	}
	return string(m)
}
