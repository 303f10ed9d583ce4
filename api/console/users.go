package console

import (
	"context"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const usersPath = Path + "/users"

// usersView is the template data for a list of accounts: all of them, or the members of a group.
type usersView struct {
	contract.UserFilter
	Rows  []session.User
	Links pageLinks
	Node  string // the only server whose sessions are counted; "" = all
}

func (c *console) showUsers(ctx context.Context, req *adminRequest) (any, error) {
	return c.loadUsers(ctx, req, usersPath, contract.UserFilter{Text: strings.TrimSpace(req.form.Get("q"))})
}

// loadUsers loads one page of accounts for the page at path.
func (c *console) loadUsers(
	ctx context.Context, req *adminRequest, path string, filter contract.UserFilter,
) (usersView, error) {
	list, err := c.service.SearchUsers(ctx, req.Call, filter,
		session.PageRequest{Limit: pageSize, Cursor: req.form.Get("cursor")})
	return usersView{
		UserFilter: filter, Rows: list.Items, Links: newPageLinks(path, req, list.NextCursor),
		Node: c.serverName(ctx, req, list.Node),
	}, err
}
