package client

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Activity returns the last day's logins and session ends. It requires the admin role.
func (c *Client) Activity(ctx context.Context, options ...Option) (session.Activity, error) {
	return result(ctx, c, c.request(http.MethodGet, "/v1/activity", options), apiv1.Activity.ToDomain)
}

// History returns a page of a user's events from one node's audit log, newest first. It requires the admin role and
// q.User. For older events, call it again with q.Before = Next, even if a page is empty.
func (c *Client) History(ctx context.Context, q session.HistoryQuery, options ...Option) (session.History, error) {
	r := c.request(http.MethodGet, userPath(q.User)+"/history", options)
	if !q.Session.IsZero() {
		r.query("session_id", q.Session.String())
	}
	setPage(r, session.Page{Limit: q.Limit, Cursor: q.Before})
	model, _, err := fetch[apiv1.History](ctx, c, r)
	return model.ToDomain(), err
}

// PreviewPolicy returns the effect that PatchPolicy would have on the policy and its sessions, without applying it.
func (c *Client) PreviewPolicy(
	ctx context.Context, name string, ch session.PolicyChange, options ...Option,
) (session.PolicyPreview, error) {
	r := c.request(http.MethodPost, policyPath(name)+"/preview", options).retryable().ifMatch(ch.IfMatch)
	return result(ctx, c, r.json(apiv1.FromPolicyChange(ch)), apiv1.PolicyPreview.ToDomain)
}
