package console

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// userView is the template data for a user's page.
type userView struct {
	Name    string
	Account *session.User // nil for most users of applications, directories and identity providers
	Created displayTime
	Factors contract.SecondFactorList
	// IsApplication marks the service account of an application, and IsAppUser a user of an application.
	IsApplication, IsAppUser bool
	Revocable                bool // the admin's roles allow to revoke the user's sessions
	Unlockable               bool // and to unlock the user
	Ended                    int
	userSessionRows
	History historyView
}

// userSessionRows holds one user's sessions.
type userSessionRows struct {
	Sessions []sessionRow
	Keys     []sessionRow // permanent sessions
	More     bool         // the list is truncated
	Node     string       // the only server whose sessions are listed; "" = all
}

func (c *console) showUser(ctx context.Context, req *adminRequest) (any, error) {
	name, err := username.FoldOwner(req.form.Get("name"))
	if err != nil {
		return nil, err
	}
	view := userView{
		Name: name, IsAppUser: username.IsAppUser(name), Revocable: req.can(req.scopeToRevoke(name)), Ended: req.ended(),
		Unlockable: req.can(contract.ScopeRevoke),
	}
	if view.userSessionRows, err = c.loadUserSessions(ctx, req, name); err != nil {
		return nil, err
	}
	if !req.partial { // the history is not refreshed
		if view.History, err = c.loadHistory(ctx, req, Path+"/user", session.HistoryQuery{User: name}); err != nil {
			return nil, err
		}
	}
	err = c.loadAccount(ctx, req, &view)
	isPrivileged := view.Account != nil && contract.GainsRights(nil, view.Account.Roles)
	if isPrivileged && !req.can(contract.ScopeAdmin) {
		view.Unlockable = false
		if name != req.admin.User {
			view.hideRevocation()
		}
	}
	return view, err
}

func (v *userView) hideRevocation() {
	v.Revocable = false
	for _, rows := range [][]sessionRow{v.Sessions, v.Keys} {
		for i := range rows {
			rows[i].Revocable = false
		}
	}
}

// loadAccount loads the user's second factors and account, if any, into the view.
func (c *console) loadAccount(ctx context.Context, req *adminRequest, view *userView) (err error) {
	if view.Factors, err = c.service.GetSecondFactors(ctx, req.Call, view.Name); err != nil {
		return err
	}
	account, err := c.service.GetUser(ctx, req.Call, view.Name)
	if err == nil {
		view.Account, view.Created = &account.User, displayTime{account.CreatedAt, req.admin.At}
	}
	if err == nil && account.HasRole(session.RoleService) {
		_, _, err = c.service.GetApplication(ctx, req.Call, view.Name)
		view.IsApplication = err == nil
	}
	if session.CodeOf(err) == session.CodeNotFound {
		return nil
	}
	return err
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
		all.More = all.More || list.NextCursor != ""
		if permanent {
			all.Keys = rows
		} else {
			all.Sessions = rows
		}
	}
	return all, nil
}
