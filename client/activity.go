package client

import (
	"context"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Activity returns the last day's logins and session ends. It requires the role readonly, helpdesk or admin.
func (c *Client) Activity(ctx context.Context, options ...Option) (session.Activity, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodGet, "/v1/activity", options), apiv1.Activity.ToDomain)
}

// History returns a page of a user's events from one node's audit log, newest first. It requires the role readonly,
// helpdesk or admin and q.User. For older events, call it again with q.Before = Next, even if a page is empty.
func (c *Client) History(
	ctx context.Context, q session.HistoryQuery, options ...Option,
) (session.HistoryPage, error) {
	if len(q.Keys) > 0 {
		return session.HistoryPage{}, session.Invalid("keys", "are not supported here: use FindApplicationSession")
	}
	r := c.newRequest(http.MethodGet, userPath(q.User)+"/history", options)
	if !q.Session.IsZero() {
		r.setQuery("session_id", q.Session.String())
	}
	if q.Kind != "" {
		r.setQuery("event", string(q.Kind))
	}
	for name, at := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !at.IsZero() {
			r.setQuery(name, at.UTC().Format(time.RFC3339Nano))
		}
	}
	setPageParams(r, session.PageRequest{Limit: q.Limit, Cursor: q.Before})
	model, _, err := fetchAndDecode[apiv1.History](ctx, c, r)
	return model.ToDomain(), err
}

// PreviewPolicy returns the effect that PatchPolicy would have on the policy and its sessions, without applying it.
func (c *Client) PreviewPolicy(
	ctx context.Context, name string, ch session.PolicyChange, options ...Option,
) (session.PolicyPreview, error) {
	r := c.newRequest(http.MethodPost, policyPath(name)+"/preview", options).markRetryable().withIfMatch(ch.IfMatch)
	return fetchResult(ctx, c, r.withJSONBody(apiv1.FromPolicyChange(ch)), apiv1.PolicyPreview.ToDomain)
}
