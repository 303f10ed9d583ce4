package console

import (
	"cmp"
	"context"
	"net/netip"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// pageSize is the number of rows per page.
const pageSize = 50

// sessionsView is the template data for the session list.
type sessionsView struct {
	Search, Application, Policy string
	Permanent, HideAnonymous    bool

	Applications, Policies []string // filter options
	Rows                   []sessionRow
	Links                  pageLinks
	Filtered               bool
	Node                   string // the only server whose sessions are listed; "" = all
	Total                  int    // sessions in the cluster
	Ended                  int    // sessions that a form has just revoked
}

func (c *console) showSessions(ctx context.Context, req *adminRequest) (any, error) {
	view := sessionsView{
		Search: strings.TrimSpace(req.form.Get("q")), Application: req.form.Get("application"), Policy: req.form.Get(
			"policy"),
		Permanent: req.form.Has("permanent"), HideAnonymous: req.form.Has("authenticated"),
	}
	view.Ended = req.ended()
	filter := session.Filter{Application: view.Application, Policy: view.Policy, Permanent: view.Permanent}
	view.Filtered = view.Search != "" || view.HideAnonymous || filter != session.Filter{}
	list, err := c.searchSessions(ctx, req, view.Search, filter)
	if err != nil {
		return nil, err
	}
	view.Rows, view.Node = newSessionRows(list.Items, req, req.admin.At), c.serverName(ctx, req, list.Node)
	view.Links = newPageLinks(Path, req, list.NextCursor)
	activity, err := c.service.Activity(ctx, req.Call)
	view.Total = latestSessionCount(activity)
	if err == nil && !req.partial { // partial requests do not render the form
		err = c.loadFilterOptions(ctx, req, &view)
	}
	return view, err
}

// searchSessions searches by session ID, client address or user name prefix.
func (c *console) searchSessions(
	ctx context.Context, req *adminRequest, text string, filter session.Filter,
) (list session.SessionList, err error) {
	if id, err := session.ParseID(text); err == nil {
		found, err := c.service.GetSession(ctx, req.Call, id)
		if session.CodeOf(err) == session.CodeNotFound {
			return list, nil
		}
		return session.SessionList{Items: []session.Session{found.Session}, ResponseMeta: found.ResponseMeta}, err
	}
	if address, err := netip.ParseAddr(text); err == nil {
		filter.ClientAddress = address
	} else {
		filter.UserPrefix = text
	}
	listSessions := c.service.ListSessions
	if req.form.Has("authenticated") {
		listSessions = c.service.ListAuthenticatedSessions
	}
	list, err = listSessions(ctx, req.Call, filter, session.PageRequest{
		Limit: pageSize, Cursor: req.form.Get("cursor"), Newest: true,
	})
	if code := session.CodeOf(err); code == session.CodeInvalid && !req.form.Has("cursor") {
		return list, nil // not a valid name, so there is no match
	}
	return list, err
}

// serverName returns the display name of the node with the given ID, or "" if the ID is "".
func (c *console) serverName(ctx context.Context, req *adminRequest, id string) string {
	if id == "" {
		return ""
	}
	status, err := c.service.ClusterStatus(ctx, req.Call)
	if err != nil {
		return id
	}
	return memberName(status, id)
}

// memberName returns the name of a member, or its ID if it has none.
func memberName(status session.ClusterStatus, id string) string {
	for _, m := range status.Members {
		if m.ID == id {
			return cmp.Or(m.Name, id)
		}
	}
	return id
}

// loadFilterOptions loads the applications and policies to filter by.
func (c *console) loadFilterOptions(ctx context.Context, req *adminRequest, view *sessionsView) error {
	applications, _, err := c.service.ListApplications(ctx, req.Call)
	if err != nil {
		return err
	}
	for _, a := range applications {
		view.Applications = append(view.Applications, a.Name)
	}
	view.Policies, err = c.policyNames(ctx, req)
	return err
}
