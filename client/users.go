package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// CreateUser makes a user.
func (c *Client) CreateUser(ctx context.Context, u session.NewUser, options ...Option) (session.UserResult, error) {
	r := c.request(http.MethodPost, "/v1/users", options).json(apiv1.FromNewUser(u))
	return result(ctx, c, r, apiv1.User.ToDomain)
}

// GetUser returns one user.
func (c *Client) GetUser(ctx context.Context, name string, options ...Option) (session.UserResult, error) {
	return result(ctx, c, c.request(http.MethodGet, userPath(name), options), apiv1.User.ToDomain)
}

// UpdateUser changes a user; nil fields stay. ch.IfMatch does the same as the option IfMatch.
func (c *Client) UpdateUser(
	ctx context.Context, name string, ch session.UserChange, options ...Option,
) (session.UserResult, error) {
	r := c.request(http.MethodPatch, userPath(name), options).ifMatch(ch.IfMatch).json(apiv1.FromUserChange(ch))
	return result(ctx, c, r, apiv1.User.ToDomain)
}

// DeleteUser removes a user and ends its sessions.
func (c *Client) DeleteUser(ctx context.Context, name string, options ...Option) (session.Meta, error) {
	return c.deletion(ctx, userPath(name), options)
}

// Unlock lets a user or an address log in again at once, though passwords were wrong.
func (c *Client) Unlock(ctx context.Context, w session.WrongPasswords, options ...Option) (session.Unlocked, error) {
	r := c.request(http.MethodDelete, "/v1/throttle", options)
	r.query("user", w.User)
	if w.ClientAddress.IsValid() {
		r.query("client_ip", w.ClientAddress.String())
	}
	return result(ctx, c, r, apiv1.Unlocked.ToDomain)
}

// ListUsers returns one page of users.
func (c *Client) ListUsers(ctx context.Context, p session.Page, options ...Option) (session.UserList, error) {
	r := c.request(http.MethodGet, "/v1/users", options)
	setPage(r, p)
	return result(ctx, c, r, apiv1.UserPage.ToDomain)
}

// Users goes through all users in the order of their names. An error is the last thing that it yields.
func (c *Client) Users(ctx context.Context, options ...Option) iter.Seq2[session.User, error] {
	return pages(func(p session.Page) ([]session.User, string, error) {
		list, err := c.ListUsers(ctx, p, options...)
		return list.Items, list.NextCursor, err
	})
}

func userPath(name string) string { return "/v1/users/" + url.PathEscape(name) }
