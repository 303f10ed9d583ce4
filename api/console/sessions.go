package console

import (
	"cmp"
	"context"
	"net/netip"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// pageSize is the number of sessions per page.
const pageSize = 50

// sessionsView is the template data for the session list.
type sessionsView struct {
	Search, Application, Policy string
	Permanent                   bool

	Applications, Policies []string // filter options
	Rows                   []sessionRow
	Next                   string // URL of the next page; "" on the last page
	Later                  bool   // this is not the first page
	Filtered               bool
	Node                   string // the only server whose sessions are listed; "" = all
	Total                  int    // sessions in the cluster
	Ended                  int    // sessions that a form has just revoked
}

func (c *console) showSessions(ctx context.Context, req *adminRequest) (any, error) {
	view := sessionsView{
		Search: strings.TrimSpace(req.form.Get("q")), Application: req.form.Get("application"), Policy: req.form.Get(
			"policy"),
		Permanent: req.form.Has("permanent"), Later: req.form.Has("cursor"),
	}
	view.Ended, _ = strconv.Atoi(req.form.Get("ended"))
	filter := session.Filter{Application: view.Application, Policy: view.Policy, Permanent: view.Permanent}
	view.Filtered = view.Search != "" || filter != session.Filter{}
	list, err := c.searchSessions(ctx, req, view.Search, filter)
	if err != nil {
		return nil, err
	}
	view.Rows, view.Node = newSessionRows(list.Items, req, req.admin.At), c.serverName(ctx, req, list.Node)
	if list.NextCursor != "" {
		view.Next = Path + "?" + queryWithParam(req.form, "cursor", list.NextCursor)
	}
	if !req.partial { // partial requests do not render the form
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
	list, err = c.service.ListSessions(ctx, req.Call, filter, session.PageRequest{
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
	for _, m := range status.Members {
		if m.ID == id {
			return cmp.Or(m.Name, id)
		}
	}
	return id
}

// loadFilterOptions loads the applications and policies to filter by, and the total session count.
func (c *console) loadFilterOptions(ctx context.Context, req *adminRequest, view *sessionsView) error {
	applications, _, err := c.service.ListApplications(ctx, req.Call)
	if err != nil {
		return err
	}
	for _, a := range applications {
		view.Applications = append(view.Applications, a.Name)
	}
	policies, err := c.service.ListPolicies(ctx, req.Call)
	if err != nil {
		return err
	}
	for _, p := range policies.Items {
		view.Policies = append(view.Policies, p.Name)
	}
	activity, err := c.service.Activity(ctx, req.Call)
	view.Total = latestSessionCount(activity)
	return err
}
