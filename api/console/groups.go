package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

func (c *console) showGroups(ctx context.Context, req *adminRequest) (any, error) {
	return c.service.ListGroups(ctx, req.Call)
}

func (c *console) showGroup(ctx context.Context, req *adminRequest) (any, error) {
	name := req.form.Get("name")
	if err := contract.ValidateGroupName(name); err != nil {
		return nil, err
	}
	return c.loadUsers(ctx, req, Path+"/group", contract.UserFilter{Group: name})
}

func (c *console) groupActions() []action {
	return []action{
		{"/group/add", contract.ScopeAdmin, addMemberForm, c.setMembership(true, noticeMemberAdded)},
		{"/group/remove", contract.ScopeAdmin, removeMemberForm, c.setMembership(false, noticeMemberGone)},
	}
}

// addMemberForm asks for a user, and for a group unless the request has the parameter "name".
func addMemberForm(_ context.Context, req *adminRequest) (formView, error) {
	user := formField{Name: "user", Label: "User name", Required: true}
	if !req.form.Has("name") {
		user.Label = "First member"
		return formView{
			Title: "Add a group", Button: "Add group", Cancel: Path + "/groups",
			Effects: []string{"A group exists as long as it has a member."},
			Fields:  []formField{{Name: "groups", Label: "Group name", Required: true}, user},
		}, nil
	}
	group := req.form.Get("name")
	return formView{
		Title: "Add a member to " + group, Button: "Add member", Cancel: detailURL("group", group),
		Fields: []formField{hiddenField("name", group), user},
	}, contract.ValidateGroupName(group)
}

func removeMemberForm(_ context.Context, req *adminRequest) (formView, error) {
	group := req.form.Get("name")
	user, err := username.Fold(req.form.Get("user"))
	if err == nil {
		err = contract.ValidateGroupName(group)
	}
	return formView{
		Title: "Remove " + user + " from " + group + "?", Button: "Remove", Danger: true, Cancel: detailURL("group", group),
		Effects: []string{"Sites that require this group reject the user's next request, unless a directory or an " +
			"identity provider also assigns it."},
		Fields: []formField{hiddenField("name", group), hiddenField("user", user)},
	}, err
}

// setMembership returns the submit function that adds a user to a group, or removes one. A concurrent change of the
// user makes it fail.
func (c *console) setMembership(isMember bool, done notice) func(context.Context, *adminRequest) (submitResult, error) {
	return func(ctx context.Context, req *adminRequest) (submitResult, error) {
		group := cmp.Or(req.form.Get("name"), strings.TrimSpace(req.form.Get("groups")))
		u, err := c.service.GetUser(ctx, req.Call, req.form.Get("user"))
		if err != nil {
			return submitResult{}, err
		}
		groups := slices.DeleteFunc(slices.Clone(u.Groups), func(name string) bool { return name == group })
		if isMember {
			groups = append(groups, group)
		}
		_, err = c.service.UpdateUser(ctx, req.Call, u.Name, session.UserChange{Groups: &groups, IfMatch: &u.Version})
		return redirectWithNotice(detailURL("group", group), done), err
	}
}
