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
	userSessions

	History session.History
	Unread  bool // the audit log cannot be read
	Events  []event
	Older   string      // URL of the page with earlier events; "" = none
	Back    displayTime // how far back the audit log was read
}

// userSessions holds one user's sessions.
type userSessions struct {
	Sessions []row
	Keys     []row  // permanent sessions
	More     bool   // the list is truncated
	Node     string // the only server whose sessions are listed; "" = all
}

// event is an entry in the user's history.
type event struct {
	session.HistoryEvent
	At     displayTime
	Client string
}

// historySize is the number of events per page.
const historySize = 50

func (c *console) showUser(ctx context.Context, v *adminRequest) (any, error) {
	name, err := session.FoldOwner(v.form.Get("name"))
	if err != nil {
		return nil, err
	}
	view := userView{Name: name}
	view.Ended, _ = strconv.Atoi(v.form.Get("ended"))
	if view.userSessions, err = c.sessionsOf(ctx, v, name); err != nil {
		return nil, err
	}
	if !v.partial { // the history is not refreshed
		if err := c.loadHistory(ctx, v, &view); err != nil {
			return nil, err
		}
	}
	if session.IsAppUser(name) {
		return view, nil
	}
	account, err := c.service.GetUser(ctx, v.Call, name)
	if session.CodeOf(err) == session.CodeNotFound {
		return view, nil
	}
	view.Account, view.Created = &account.User, displayTime{account.CreatedAt, v.admin.At}
	return view, err
}

// loadHistory loads the user's history into the view.
func (c *console) loadHistory(ctx context.Context, v *adminRequest, view *userView) error {
	query := session.HistoryQuery{User: view.Name, Before: v.form.Get("before"), Limit: historySize}
	history, err := c.service.History(ctx, v.Call, query)
	if session.CodeOf(err) == session.CodeInternal { // sessions can still be revoked
		view.Unread, v.err = true, err
		return nil
	}
	if err != nil {
		return err
	}
	view.History, view.Back = history, displayTime{history.ReadBackTo, v.admin.At}
	for _, e := range history.Events {
		view.Events = append(view.Events, event{e, displayTime{e.Time, v.admin.At}, clientOf(e.UserAgent)})
	}
	if history.Next != "" {
		view.Older = Path + "/user?" + queryWith(v.form, "before", history.Next) + "#history"
	}
	return nil
}

// sessionsOf lists a user's regular and permanent sessions separately.
func (c *console) sessionsOf(ctx context.Context, v *adminRequest, name string) (all userSessions, err error) {
	for _, permanent := range []bool{false, true} {
		list, err := c.service.ListSessions(ctx, v.Call, session.Filter{User: name, Permanent: permanent},
			session.Page{Limit: session.MaxPageSize, Newest: true})
		if err != nil {
			return userSessions{}, err
		}
		if list.Node != "" && all.Node == "" {
			all.Node = c.serverName(ctx, v, list.Node)
		}
		rows := sortByLastUse(rowsOf(list.Items, v, v.admin.At))
		if all.More = all.More || list.NextCursor != ""; permanent {
			all.Keys = rows
		} else {
			all.Sessions = rows
		}
	}
	return all, nil
}
