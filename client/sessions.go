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
func (c *Client) Login(ctx context.Context, l session.Login, options ...Option) (session.Issued, error) {
	r := c.request(http.MethodPost, "/v1/sessions", options).json(apiv1.FromLogin(l))
	if l.IdempotencyKey == "" && !c.config.NoIdempotencyKeys {
		l.IdempotencyKey = rand.Text()
	}
	if l.IdempotencyKey != "" {
		r.retryable().header("Idempotency-Key", l.IdempotencyKey)
	}
	return c.issued(ctx, r)
}

// Rotate gives the current session a new key. A retry within the policy's grace period returns the same key. The client
// keeps using the old key: switch to the new one with With.
func (c *Client) Rotate(ctx context.Context, options ...Option) (session.Issued, error) {
	return c.issued(ctx, c.request(http.MethodPost, "/v1/session/rotate", options).retryable())
}

// Reauthenticate verifies the user's credentials again and gives the session a new key. The old key becomes invalid
// immediately.
func (c *Client) Reauthenticate(ctx context.Context, p session.Proof, options ...Option) (session.Issued, error) {
	return c.issued(ctx, c.request(http.MethodPost, "/v1/session/reauthenticate", options).json(apiv1.FromProof(p)))
}

// Delegate creates a delegated session, which acts for the current session's user and ends with that session. If the
// response is lost, an unusable session may remain: find it in lists by session.Session.Label.
func (c *Client) Delegate(ctx context.Context, d session.Delegation, options ...Option) (session.Issued, error) {
	return c.issued(ctx, c.request(http.MethodPost, "/v1/session/delegate", options).json(apiv1.FromDelegation(d)))
}

// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out: those with its SID or,
// without one, all with its Subject. It requires the service or admin role.
func (c *Client) RevokeIdentity(ctx context.Context, i session.Identity, options ...Option) (session.Revoked, error) {
	r := c.request(http.MethodPost, "/v1/identity/logout", options).retryable()
	return c.revoked(ctx, r.json(apiv1.FromIdentity(i)))
}

// Check returns the current session if it is active. It touches the session unless Peek, Local or MinIndex is given.
func (c *Client) Check(ctx context.Context, options ...Option) (session.Checked, error) {
	return c.checked(ctx, c.request(http.MethodGet, "/v1/session", options))
}

// Touch extends the current session.
func (c *Client) Touch(ctx context.Context, options ...Option) (session.Checked, error) {
	return c.checked(ctx, c.request(http.MethodPost, "/v1/session/touch", options).retryable())
}

// PatchAttributes updates attributes of the current session; null removes one.
func (c *Client) PatchAttributes(
	ctx context.Context, p session.AttributePatch, options ...Option,
) (session.Checked, error) {
	return c.patch(ctx, c.request(http.MethodPatch, "/v1/session/attributes", options), p)
}

// SealAttributes is PatchAttributes for values that the cluster stores encrypted.
func (c *Client) SealAttributes(
	ctx context.Context, p session.AttributePatch, options ...Option,
) (session.Checked, error) {
	return c.patch(ctx, c.request(http.MethodPatch, "/v1/session/sealed_attributes", options), p)
}

// Logout revokes the current session. An invalid key is not an error.
func (c *Client) Logout(ctx context.Context, options ...Option) (session.Meta, error) {
	return c.write(ctx, c.request(http.MethodDelete, "/v1/session", options))
}

// GetSession returns one session. The caller must be its user or an admin.
func (c *Client) GetSession(ctx context.Context, id session.ID, options ...Option) (session.Checked, error) {
	return c.checked(ctx, c.request(http.MethodGet, "/v1/sessions/"+id.String(), options))
}

// RevokeSession revokes one session. The caller must be its user or an admin.
func (c *Client) RevokeSession(ctx context.Context, id session.ID, options ...Option) (session.Meta, error) {
	return c.deleteResource(ctx, "/v1/sessions/"+id.String(), options)
}

// ListSessions returns one page of active sessions.
func (c *Client) ListSessions(
	ctx context.Context, f session.Filter, p session.Page, options ...Option,
) (session.SessionList, error) {
	r := c.request(http.MethodGet, "/v1/sessions", options)
	setFilter(r, f)
	setPage(r, p)
	r.flag("newest", p.Newest)
	return result(ctx, c, r, apiv1.SessionPage.ToDomain)
}

// Sessions iterates over all active sessions that match f, page by page. It stops after yielding an error.
func (c *Client) Sessions(ctx context.Context, f session.Filter, options ...Option) iter.Seq2[session.Session, error] {
	return pages(func(p session.Page) ([]session.Session, string, error) {
		list, err := c.ListSessions(ctx, f, p, options...)
		return list.Items, list.NextCursor, err
	})
}

// RevokeSessions revokes the sessions that match f. A zero f is rejected: see RevokeAllSessions.
func (c *Client) RevokeSessions(ctx context.Context, f session.Filter, options ...Option) (session.Revoked, error) {
	r := c.request(http.MethodDelete, "/v1/sessions", options)
	setFilter(r, f)
	return c.revoked(ctx, r)
}

// RevokeAllSessions revokes every non-permanent session in the cluster, including the caller's.
func (c *Client) RevokeAllSessions(ctx context.Context, options ...Option) (session.Revoked, error) {
	r := c.request(http.MethodDelete, "/v1/sessions", options)
	r.query("all", "true")
	return c.revoked(ctx, r)
}

// RevokeUserSessions revokes a user's sessions.
func (c *Client) RevokeUserSessions(
	ctx context.Context, user string, which session.UserSessions, options ...Option,
) (session.Revoked, error) {
	r := c.request(http.MethodDelete, userPath(user)+"/sessions", options)
	r.flag("permanent", which.Permanent)
	if which.ExceptCurrent {
		r.query("except", "current")
	}
	return c.revoked(ctx, r)
}

func (c *Client) issued(ctx context.Context, r *request) (session.Issued, error) {
	issued, err := result(ctx, c, r, apiv1.IssuedSession.ToDomain)
	if err == nil && (issued.Key.IsZero() || issued.ID.IsZero()) {
		return session.Issued{}, errMalformedResponse(errors.New("no valid key and session id"))
	}
	return issued, err
}

func (c *Client) patch(ctx context.Context, r *request, p session.AttributePatch) (session.Checked, error) {
	if p == nil {
		p = session.AttributePatch{}
	}
	return c.checked(ctx, r.json(p))
}

func (c *Client) checked(ctx context.Context, r *request) (session.Checked, error) {
	checked, err := result(ctx, c, r, apiv1.CheckedSession.ToDomain)
	if err == nil && checked.ID.IsZero() { // a 200 from another server must not pass as a valid session
		return session.Checked{}, errMalformedResponse(errors.New("no session id"))
	}
	return checked, err
}

func (c *Client) revoked(ctx context.Context, r *request) (session.Revoked, error) {
	return result(ctx, c, r, apiv1.Revoked.ToDomain)
}

func setFilter(r *request, f session.Filter) {
	r.query("user", f.User)
	r.query("user_prefix", f.UserPrefix)
	r.query("policy", f.Policy)
	r.query("application", f.Application)
	r.flag("permanent", f.Permanent)
	if f.ClientAddress.IsValid() {
		r.query("client_ip", f.ClientAddress.String())
	}
	if f.IdleLongerThan > 0 {
		r.query("idle_longer_than", apiv1.Seconds(f.IdleLongerThan).String())
	}
}
