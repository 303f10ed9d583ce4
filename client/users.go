package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// CreateUser creates a user.
func (c *Client) CreateUser(ctx context.Context, u session.NewUser, options ...Option) (session.UserResult, error) {
	r := c.newRequest(http.MethodPost, "/v1/users", options).withJSONBody(apiv1.FromNewUser(u))
	return fetchResult(ctx, c, r, apiv1.User.ToDomain)
}

// GetUser returns one user.
func (c *Client) GetUser(ctx context.Context, name string, options ...Option) (session.UserResult, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodGet, userPath(name), options), apiv1.User.ToDomain)
}

// UpdateUser updates a user; nil fields are left unchanged. ch.IfMatch is equivalent to the option IfMatch.
func (c *Client) UpdateUser(
	ctx context.Context, name string, ch session.UserChange, options ...Option,
) (session.UserResult, error) {
	r := c.newRequest(http.MethodPatch, userPath(name), options).withIfMatch(ch.IfMatch).withJSONBody(
		apiv1.FromUserChange(ch))
	return fetchResult(ctx, c, r, apiv1.User.ToDomain)
}

// DeleteUser deletes a user and revokes their sessions.
func (c *Client) DeleteUser(ctx context.Context, name string, options ...Option) (session.ResponseMeta, error) {
	return c.deleteResource(ctx, userPath(name), options)
}

// ResetSecondFactors removes a user's TOTP secret, passkeys and recovery codes. CodeNotFound: the user has none.
func (c *Client) ResetSecondFactors(ctx context.Context, name string, options ...Option) (session.ResponseMeta, error) {
	return c.deleteResource(ctx, userPath(name)+"/second_factors", options)
}

// IssueSetupLink returns a one-time link with which a user sets a password or enrolls the first second factor. It
// invalidates the user's earlier link.
func (c *Client) IssueSetupLink(
	ctx context.Context, name string, steps session.SetupSteps, options ...Option,
) (session.SetupLink, error) {
	r := c.newRequest(http.MethodPost, userPath(name)+"/setup_link", options).withJSONBody(apiv1.FromSetupSteps(steps))
	return fetchResult(ctx, c, r, apiv1.SetupLink.ToDomain)
}

// Unlock clears the failed-login throttle of a user or an address.
func (c *Client) Unlock(
	ctx context.Context, target session.UnlockRequest, options ...Option,
) (session.UnlockResult, error) {
	r := c.newRequest(http.MethodDelete, "/v1/throttle", options)
	r.setQuery("user", target.User)
	if target.ClientAddress.IsValid() {
		r.setQuery("client_ip", target.ClientAddress.String())
	}
	return fetchResult(ctx, c, r, apiv1.Unlocked.ToDomain)
}

// ListUsers returns one page of users.
func (c *Client) ListUsers(ctx context.Context, p session.PageRequest, options ...Option) (session.UserList, error) {
	r := c.newRequest(http.MethodGet, "/v1/users", options)
	setPageParams(r, p)
	return fetchResult(ctx, c, r, apiv1.UserPage.ToDomain)
}

// Users iterates over all users, sorted by name. It stops after yielding an error.
func (c *Client) Users(ctx context.Context, options ...Option) iter.Seq2[session.User, error] {
	return paginate(func(p session.PageRequest) ([]session.User, string, error) {
		list, err := c.ListUsers(ctx, p, options...)
		return list.Items, list.NextCursor, err
	})
}

func userPath(name string) string { return "/v1/users/" + url.PathEscape(name) }
