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
	Rows                   []row
	Next                   string // URL of the next page; "" on the last page
	Later                  bool   // this is not the first page
	Filtered               bool
	Node                   string // the only server whose sessions are listed; "" = all
	Total                  int    // sessions in the cluster
	Ended                  int    // sessions that a form has just revoked
}

func (c *console) showSessions(ctx context.Context, v *adminRequest) (any, error) {
	view := sessionsView{
		Search: strings.TrimSpace(v.form.Get("q")), Application: v.form.Get("application"), Policy: v.form.Get("policy"),
		Permanent: v.form.Has("permanent"), Later: v.form.Has("cursor"),
	}
	view.Ended, _ = strconv.Atoi(v.form.Get("ended"))
	filter := session.Filter{Application: view.Application, Policy: view.Policy, Permanent: view.Permanent}
	view.Filtered = view.Search != "" || filter != session.Filter{}
	list, err := c.find(ctx, v, view.Search, filter)
	if err != nil {
		return nil, err
	}
	view.Rows, view.Node = rowsOf(list.Items, v, v.admin.At), c.serverName(ctx, v, list.Node)
	if list.NextCursor != "" {
		view.Next = Path + "?" + queryWith(v.form, "cursor", list.NextCursor)
	}
	if !v.partial { // partial requests do not render the form
		err = c.loadFilterOptions(ctx, v, &view)
	}
	return view, err
}

// find searches by session ID, client address or user name prefix.
func (c *console) find(
	ctx context.Context, v *adminRequest, text string, filter session.Filter,
) (list session.SessionList, err error) {
	if id, err := session.ParseID(text); err == nil {
		found, err := c.service.GetSession(ctx, v.Call, id)
		if session.CodeOf(err) == session.CodeNotFound {
			return list, nil
		}
		return session.SessionList{Items: []session.Session{found.Session}, Meta: found.Meta}, err
	}
	if address, err := netip.ParseAddr(text); err == nil {
		filter.ClientAddress = address
	} else {
		filter.UserPrefix = text
	}
	list, err = c.service.ListSessions(ctx, v.Call, filter, session.Page{
		Limit: pageSize, Cursor: v.form.Get("cursor"), Newest: true,
	})
	if code := session.CodeOf(err); code == session.CodeInvalid && !v.form.Has("cursor") {
		return list, nil // not a valid name, so there is no match
	}
	return list, err
}

// serverName returns the display name of the node with the given ID, or "" if the ID is "".
func (c *console) serverName(ctx context.Context, v *adminRequest, id string) string {
	if id == "" {
		return ""
	}
	status, err := c.service.ClusterStatus(ctx, v.Call)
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
func (c *console) loadFilterOptions(ctx context.Context, v *adminRequest, view *sessionsView) error {
	applications, _, err := c.service.ListApplications(ctx, v.Call)
	if err != nil {
		return err
	}
	for _, a := range applications {
		view.Applications = append(view.Applications, a.Name)
	}
	policies, err := c.service.ListPolicies(ctx, v.Call)
	if err != nil {
		return err
	}
	for _, p := range policies.Items {
		view.Policies = append(view.Policies, p.Name)
	}
	activity, err := c.service.Activity(ctx, v.Call)
	view.Total = sessionsNow(activity)
	return err
}
