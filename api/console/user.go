package console

import (
	"context"
	"strconv"

	"github.com/hydrastore/hydrastore/session"
)

// userView is the template data for a user's page.
type userView struct {
	Name    string
	Account *session.User // nil for application and directory users
	Created displayTime
	Ended   int
	userSessionRows

	History session.EventHistoryPage
	Unread  bool // the audit log cannot be read
	Events  []historyRow
	Older   string      // URL of the page with earlier events; "" = none
	Back    displayTime // the earliest time to which the audit log was searched
}

// userSessionRows holds one user's sessions.
type userSessionRows struct {
	Sessions []sessionRow
	Keys     []sessionRow // permanent sessions
	More     bool         // the list is truncated
	Node     string       // the only server whose sessions are listed; "" = all
}

// historyRow is an entry in the user's history.
type historyRow struct {
	session.HistoryEvent
	At     displayTime
	Client string
}

// historySize is the number of events per page.
const historySize = 50

func (c *console) showUser(ctx context.Context, req *adminRequest) (any, error) {
	name, err := session.CanonicalSessionOwnerName(req.form.Get("name"))
	if err != nil {
		return nil, err
	}
	view := userView{Name: name}
	view.Ended, _ = strconv.Atoi(req.form.Get("ended"))
	if view.userSessionRows, err = c.loadUserSessions(ctx, req, name); err != nil {
		return nil, err
	}
	if !req.partial { // the history is not refreshed
		if err := c.loadUserHistory(ctx, req, &view); err != nil {
			return nil, err
		}
	}
	if session.IsAppUser(name) {
		return view, nil
	}
	account, err := c.service.GetUser(ctx, req.Call, name)
	if session.CodeOf(err) == session.CodeNotFound {
		return view, nil
	}
	view.Account, view.Created = &account.User, displayTime{account.CreatedAt, req.admin.At}
	return view, err
}

// loadUserHistory loads the user's history into the view.
func (c *console) loadUserHistory(ctx context.Context, req *adminRequest, view *userView) error {
	query := session.HistoryQuery{User: view.Name, Before: req.form.Get("before"), Limit: historySize}
	history, err := c.service.History(ctx, req.Call, query)
	if session.CodeOf(err) == session.CodeInternal { // sessions can still be revoked
		view.Unread, req.err = true, err
		return nil
	}
	if err != nil {
		return err
	}
	view.History, view.Back = history, displayTime{history.ReadBackTo, req.admin.At}
	for _, e := range history.Events {
		view.Events = append(view.Events, historyRow{e, displayTime{e.Time, req.admin.At}, describeUserAgent(e.UserAgent)})
	}
	if history.Next != "" {
		view.Older = Path + "/user?" + queryWithParam(req.form, "before", history.Next) + "#history"
	}
	return nil
}

// loadUserSessions lists a user's regular and permanent sessions separately.
func (c *console) loadUserSessions(
	ctx context.Context, req *adminRequest, name string,
) (all userSessionRows, err error) {
	for _, permanent := range []bool{false, true} {
		list, err := c.service.ListSessions(ctx, req.Call, session.Filter{User: name, Permanent: permanent},
			session.PageRequest{Limit: session.MaxPageSize, Newest: true})
		if err != nil {
			return userSessionRows{}, err
		}
		if list.Node != "" && all.Node == "" {
			all.Node = c.serverName(ctx, req, list.Node)
		}
		rows := sortByLastUse(newSessionRows(list.Items, req, req.admin.At))
		if all.More = all.More || list.NextCursor != ""; permanent {
			all.Keys = rows
		} else {
			all.Sessions = rows
		}
	}
	return all, nil
}
