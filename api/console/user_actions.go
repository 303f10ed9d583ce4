package console

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

func (c *console) userActions() []action {
	return []action{
		{"/user/add", contract.ScopeAdmin, c.addUserForm, c.addUser},
		{"/user/edit", contract.ScopeAdmin, c.editUserForm, c.editUser},
		{"/user/password", contract.ScopeAdmin, passwordForm, c.setPassword},
		{"/user/link", contract.ScopeAdmin, setupLinkForm, c.issueSetupLink},
		{"/user/disable", contract.ScopeAdmin, confirmForUser("Disable", "", true,
			"All sessions of the user are revoked, including permanent ones.",
			"The user cannot log in until you enable the account again.",
		), c.setDisabled(true, noticeDisabled)},
		{"/user/enable", contract.ScopeAdmin, confirmForUser("Enable", "", false,
			"The user can log in again. Revoked sessions stay revoked.",
		), c.setDisabled(false, noticeEnabled)},
		{"/user/unlock", contract.ScopeRevoke, confirmForUser("Unlock", "", false,
			"The failed logins of the user are reset at all addresses, so the user can try again at once.",
		), c.unlockUser},
		{"/user/reset-factors", contract.ScopeAdmin, confirmForUser("Reset", "the second factors of ", true,
			"All passkeys, the authenticator app and the recovery codes are removed.",
			"A new factor needs a setup link. Verify the user's identity first.",
		), c.resetSecondFactors},
		{"/user/delete", contract.ScopeAdmin, confirmForUser("Delete", "", true,
			"The account, its groups and its second factors are deleted, and all its sessions are revoked.",
			"A user of a directory or an identity provider can still log in. To prevent that, disable the account instead.",
		), c.deleteUser},
	}
}

// confirmForUser returns a form that only asks for confirmation. Its title is the verb, the object and the user's name.
func confirmForUser(
	verb, object string, danger bool, effects ...string,
) func(context.Context, *adminRequest) (formView, error) {
	return func(_ context.Context, req *adminRequest) (formView, error) {
		name, err := username.FoldOwner(req.form.Get("name"))
		return formView{
			Title: verb + " " + object + name + "?", Effects: effects, Button: verb, Danger: danger,
			Fields: []formField{hiddenField("name", name)}, Cancel: detailURL("user", name),
		}, err
	}
}

// accountFields returns the inputs that adding and editing a user share, filled with u.
func (c *console) accountFields(ctx context.Context, req *adminRequest, u session.User) ([]formField, error) {
	purposes := map[session.Role]string{
		session.RoleUser: "manages own sessions", session.RoleService: "creates and checks sessions for users",
		session.RoleReadOnly: "views the console", session.RoleHelpDesk: "also revokes sessions and unlocks users",
		session.RoleBackup: "downloads backups", session.RoleAdmin: "changes everything",
	}
	roles := formField{Name: "roles", Label: "Roles", Type: "checkbox"}
	for _, r := range contract.Roles() {
		roles.Options = append(roles.Options, formOption{Value: string(r), Hint: purposes[r], Chosen: u.HasRole(r)})
	}
	policies, err := c.policyNames(ctx, req)
	return []formField{
		{Name: "email", Label: "E-mail address", Value: u.Email},
		{Name: "groups", Label: "Groups", Value: strings.Join(u.Groups, ", "), Hint: "Separated by commas."},
		roles,
		{
			Name: "policies", Label: "Policies", Value: strings.Join(u.Policies, ", "),
			Hint: "Separated by commas; logins use the first. Empty means default. Available: " +
				strings.Join(policies, ", ") + ".",
		},
		{
			Name: "sites", Label: "Sites", Value: strings.Join(u.Sites, ", "),
			Hint: "For a service: the host names at which it may log users in without a password, separated by commas.",
		},
	}, err
}

// parseAccountFields parses the inputs of accountFields.
func parseAccountFields(req *adminRequest) (u session.NewUser) {
	u.Email, u.Groups = strings.TrimSpace(req.form.Get("email")), splitList(req.form.Get("groups"))
	u.Policies = splitList(req.form.Get("policies"))
	u.Sites = splitList(req.form.Get("sites"))
	for _, role := range req.form["roles"] {
		u.Roles = append(u.Roles, session.Role(role))
	}
	return u
}

func (c *console) addUserForm(ctx context.Context, req *adminRequest) (formView, error) {
	shared, err := c.accountFields(ctx, req, session.User{Roles: []session.Role{session.RoleUser}})
	return formView{Title: "Add a user", Button: "Add user", Cancel: usersPath, Fields: append([]formField{
		{Name: "user", Label: "User name", Required: true},
		{
			Name: "password", Label: "Password", Type: "password", Autocomplete: "new-password",
			Hint: "Leave it empty for a user of a directory, or to send the user a setup link next.",
		},
	}, shared...)}, err
}

func (c *console) addUser(ctx context.Context, req *adminRequest) (submitResult, error) {
	u := parseAccountFields(req)
	u.Name, u.Password = req.form.Get("user"), req.form.Get("password")
	created, err := c.service.CreateUser(ctx, req.Call, u)
	return redirectWithNotice(detailURL("user", created.Name), noticeAdded), err
}

func (c *console) editUserForm(ctx context.Context, req *adminRequest) (formView, error) {
	u, err := c.service.GetUser(ctx, req.Call, req.form.Get("name"))
	if err != nil {
		return formView{}, err
	}
	fields, err := c.accountFields(ctx, req, u.User)
	return formView{
		Title: "Edit " + u.Name, Button: "Save", Cancel: detailURL("user", u.Name),
		Effects: []string{"Removing a role or a group applies at once. Removing a policy revokes its sessions."},
		Fields:  append(fields, hiddenField("name", u.Name), hiddenField("version", strconv.FormatUint(u.Version, 10))),
	}, err
}

func (c *console) editUser(ctx context.Context, req *adminRequest) (submitResult, error) {
	version, err := parseVersionField(req)
	if err != nil {
		return submitResult{}, err
	}
	u := parseAccountFields(req)
	return c.updateUser(ctx, req, noticeSaved, session.UserChange{
		Email: &u.Email, Groups: &u.Groups, Roles: &u.Roles, Policies: &u.Policies, Sites: &u.Sites, IfMatch: &version,
	})
}

// updateUser changes the user that the form names, and returns to that user's page.
func (c *console) updateUser(
	ctx context.Context, req *adminRequest, done notice, change session.UserChange,
) (submitResult, error) {
	_, err := c.service.UpdateUser(ctx, req.Call, req.form.Get("name"), change)
	return redirectToUser(req, done), err
}

func redirectToUser(req *adminRequest, done notice) submitResult {
	return redirectWithNotice(detailURL("user", req.form.Get("name")), done)
}

func passwordForm(_ context.Context, req *adminRequest) (formView, error) {
	name, err := username.Fold(req.form.Get("name"))
	view := formView{
		Title: "Set the password of " + name, Button: "Set password", Cancel: detailURL("user", name),
		Effects: []string{"The user's sessions are revoked, except permanent ones."},
		Fields: []formField{
			hiddenField("name", name),
			{Name: "password", Label: "New password", Type: "password", Autocomplete: "new-password", Required: true},
			{Name: "repeated", Label: "New password again", Type: "password", Autocomplete: "new-password", Required: true},
		},
	}
	if name == req.admin.User {
		view.Effects = append(view.Effects, "That includes this session. Log in again with the new password.")
		view.Fields = slices.Insert(view.Fields, 1, formField{
			Name: "current_password", Label: "Current password", Type: "password", Autocomplete: "current-password",
			Required: true,
		})
	}
	return view, err
}

func (c *console) setPassword(ctx context.Context, req *adminRequest) (submitResult, error) {
	change := session.UserChange{Password: new(req.form.Get("password"))}
	if *change.Password != req.form.Get("repeated") {
		return submitResult{}, session.Invalid("", "the two new passwords differ")
	}
	if req.form.Has("current_password") {
		change.CurrentPassword = new(req.form.Get("current_password"))
	}
	return c.updateUser(ctx, req, noticePassword, change)
}

func (c *console) setDisabled(disabled bool, done notice) func(context.Context, *adminRequest) (submitResult, error) {
	return func(ctx context.Context, req *adminRequest) (submitResult, error) {
		return c.updateUser(ctx, req, done, session.UserChange{Disabled: &disabled})
	}
}

func (c *console) unlockUser(ctx context.Context, req *adminRequest) (submitResult, error) {
	reset, err := c.service.Unlock(ctx, req.Call, session.UnlockRequest{User: req.form.Get("name")})
	if reset.Count == 0 {
		return redirectToUser(req, noticeNotLocked), err
	}
	return redirectToUser(req, noticeUnlocked), err
}

func (c *console) resetSecondFactors(ctx context.Context, req *adminRequest) (submitResult, error) {
	_, err := c.service.ResetSecondFactors(ctx, req.Call, req.form.Get("name"))
	return redirectToUser(req, noticeFactorsReset), err
}

func (c *console) deleteUser(ctx context.Context, req *adminRequest) (submitResult, error) {
	_, err := c.service.DeleteUser(ctx, req.Call, req.form.Get("name"))
	return redirectWithNotice(usersPath, noticeDeleted), err
}
