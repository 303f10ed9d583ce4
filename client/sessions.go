package client

import (
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"net/http"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Login creates a session. Unless l has an IdempotencyKey, the client generates one so that the call can be retried. A
// trusted login requires a key with the service or admin role.
func (c *Client) Login(ctx context.Context, l session.Login, options ...Option) (session.IssuedSession, error) {
	r := c.newRequest(http.MethodPost, "/v1/sessions", options).withJSONBody(apiv1.FromLogin(l))
	if l.IdempotencyKey == "" && !c.config.NoIdempotencyKeys {
		l.IdempotencyKey = rand.Text()
	}
	if l.IdempotencyKey != "" {
		r.markRetryable().setHeader("Idempotency-Key", l.IdempotencyKey)
	}
	return c.fetchIssuedSession(ctx, r)
}

// Rotate gives the current session a new key. A retry within the policy's grace period returns the same key. The client
// keeps using the old key: switch to the new one with With.
func (c *Client) Rotate(ctx context.Context, options ...Option) (session.IssuedSession, error) {
	return c.fetchIssuedSession(ctx, c.newRequest(http.MethodPost, "/v1/session/rotate", options).markRetryable())
}

// Reauthenticate verifies the user's credentials again and gives the session a new key. The old key becomes invalid
// immediately.
func (c *Client) Reauthenticate(
	ctx context.Context, p session.ReauthCredentials, options ...Option,
) (session.IssuedSession, error) {
	return c.fetchIssuedSession(ctx,
		c.newRequest(http.MethodPost, "/v1/session/reauthenticate", options).withJSONBody(apiv1.FromReauthCredentials(p)))
}

// Delegate creates a delegated session, which acts for the current session's user and ends with that session. If the
// response is lost, an unusable session may remain: find it in lists by session.Session.Label.
func (c *Client) Delegate(
	ctx context.Context, d session.DelegationRequest, options ...Option,
) (session.IssuedSession, error) {
	if d.Roles != nil && len(d.Roles) == 0 { // the request would omit the list, and so ask for all roles
		d.Roles = []session.Role{session.RoleUser}
	}
	return c.fetchIssuedSession(ctx,
		c.newRequest(http.MethodPost, "/v1/session/delegate", options).withJSONBody(apiv1.FromDelegationRequest(d)))
}

// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out: those with its SID or,
// without one, all with its Subject. It requires the service or admin role. A service reaches only the sessions that
// services have created under its policies.
func (c *Client) RevokeIdentity(
	ctx context.Context, i session.ProviderIdentity, options ...Option,
) (session.RevokeResult, error) {
	r := c.newRequest(http.MethodPost, "/v1/identity/logout", options).markRetryable()
	return c.fetchRevokeResult(ctx, r.withJSONBody(apiv1.IdentityLogoutFor(i)))
}

// Check returns the current session if it is active. It touches the session unless Peek, Local or MinIndex is given.
func (c *Client) Check(ctx context.Context, options ...Option) (session.CheckResult, error) {
	return c.fetchCheckResult(ctx, c.newRequest(http.MethodGet, "/v1/session", options))
}

// Touch extends the current session.
func (c *Client) Touch(ctx context.Context, options ...Option) (session.CheckResult, error) {
	return c.fetchCheckResult(ctx, c.newRequest(http.MethodPost, "/v1/session/touch", options).markRetryable())
}

// PatchAttributes updates attributes of the current session; null removes one.
func (c *Client) PatchAttributes(
	ctx context.Context, p session.AttributePatch, options ...Option,
) (session.CheckResult, error) {
	return c.sendAttributePatch(ctx, c.newRequest(http.MethodPatch, "/v1/session/attributes", options), p)
}

// SealAttributes is PatchAttributes for values that the cluster stores encrypted.
func (c *Client) SealAttributes(
	ctx context.Context, p session.AttributePatch, options ...Option,
) (session.CheckResult, error) {
	return c.sendAttributePatch(ctx, c.newRequest(http.MethodPatch, "/v1/session/sealed_attributes", options), p)
}

// Logout revokes the current session. An invalid key is not an error. In an HTTP handler, pass
// context.WithoutCancel of the request's context, or a user who closes the browser can cancel the logout.
func (c *Client) Logout(ctx context.Context, options ...Option) (session.ResponseMeta, error) {
	return c.doExpectingNoContent(ctx, c.newRequest(http.MethodDelete, "/v1/session", options))
}

// GetSession returns one session. The caller must be its user or an admin.
func (c *Client) GetSession(ctx context.Context, id session.ID, options ...Option) (session.CheckResult, error) {
	return c.fetchCheckResult(ctx, c.newRequest(http.MethodGet, "/v1/sessions/"+id.String(), options))
}

// RevokeSession revokes one session. The caller must be its user or an admin.
func (c *Client) RevokeSession(ctx context.Context, id session.ID, options ...Option) (session.ResponseMeta, error) {
	return c.deleteResource(ctx, "/v1/sessions/"+id.String(), options)
}

// ListSessions returns one page of active sessions.
func (c *Client) ListSessions(
	ctx context.Context, filter session.Filter, p session.PageRequest, options ...Option,
) (session.SessionList, error) {
	r := c.newRequest(http.MethodGet, "/v1/sessions", options)
	setFilterParams(r, filter)
	setPageParams(r, p)
	r.setQueryFlag("newest", p.Newest)
	return fetchResult(ctx, c, r, apiv1.SessionPage.ToDomain)
}

// Sessions iterates over all active sessions that match f, page by page. It stops after yielding an error.
func (c *Client) Sessions(
	ctx context.Context, filter session.Filter, options ...Option,
) iter.Seq2[session.Session, error] {
	return paginate(func(p session.PageRequest) ([]session.Session, string, error) {
		list, err := c.ListSessions(ctx, filter, p, options...)
		return list.Items, list.NextCursor, err
	})
}

// RevokeSessions revokes the sessions that match f. A zero f is rejected: see RevokeAllSessions. If f names only a
// user, it acts as RevokeUserSessions.
func (c *Client) RevokeSessions(
	ctx context.Context, filter session.Filter, options ...Option,
) (session.RevokeResult, error) {
	r := c.newRequest(http.MethodDelete, "/v1/sessions", options)
	setFilterParams(r, filter)
	return c.fetchRevokeResult(ctx, r)
}

// RevokeAllSessions revokes every non-permanent session in the cluster, including the caller's.
func (c *Client) RevokeAllSessions(ctx context.Context, options ...Option) (session.RevokeResult, error) {
	r := c.newRequest(http.MethodDelete, "/v1/sessions", options)
	r.setQuery("all", "true")
	return c.fetchRevokeResult(ctx, r)
}

// RevokeUserSessions revokes a user's sessions.
func (c *Client) RevokeUserSessions(
	ctx context.Context, user string, which session.UserSessionFilter, options ...Option,
) (session.RevokeResult, error) {
	if which.Numbers != nil {
		return session.RevokeResult{}, session.Invalid("numbers", "the REST API revokes single sessions only by ID")
	}
	r := c.newRequest(http.MethodDelete, userPath(user)+"/sessions", options)
	r.setQueryFlag("permanent", which.Permanent)
	if which.ExceptCurrent {
		r.setQuery("except", "current")
	}
	return c.fetchRevokeResult(ctx, r)
}

func (c *Client) fetchIssuedSession(ctx context.Context, r *request) (session.IssuedSession, error) {
	issued, err := fetchResult(ctx, c, r, apiv1.IssuedSession.ToDomain)
	if err == nil && (issued.Key.IsZero() || issued.ID.IsZero()) {
		return session.IssuedSession{}, errMalformedResponse(errors.New("no valid key and session id"))
	}
	return issued, err
}

func (c *Client) sendAttributePatch(
	ctx context.Context, r *request, p session.AttributePatch,
) (session.CheckResult, error) {
	if p == nil {
		p = session.AttributePatch{}
	}
	return c.fetchCheckResult(ctx, r.withJSONBody(p))
}

func (c *Client) fetchCheckResult(ctx context.Context, r *request) (session.CheckResult, error) {
	checked, err := fetchResult(ctx, c, r, apiv1.CheckedSession.ToDomain)
	if err == nil && checked.ID.IsZero() { // a 200 from another server must not pass as a valid session
		return session.CheckResult{}, errMalformedResponse(errors.New("no session id"))
	}
	return checked, err
}

func (c *Client) fetchRevokeResult(ctx context.Context, r *request) (session.RevokeResult, error) {
	return fetchResult(ctx, c, r, apiv1.Revoked.ToDomain)
}

func setFilterParams(r *request, filter session.Filter) {
	r.setQuery("user", filter.User)
	r.setQuery("user_prefix", filter.UserPrefix)
	r.setQuery("policy", filter.Policy)
	r.setQuery("application", filter.Application)
	r.setQueryFlag("permanent", filter.Permanent)
	if filter.ClientAddress.IsValid() {
		r.setQuery("client_ip", filter.ClientAddress.String())
	}
	if filter.IdleLongerThan > 0 {
		r.setQuery("idle_longer_than", apiv1.Seconds(filter.IdleLongerThan).String())
	}
}
