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

// Login makes a session. Unless l names an IdempotencyKey, the client draws one for this call, so that it can be
// repeated. l.Vouched needs a key of role service or admin.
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

// Rotate gives the called session another key. Repeated within the policy's grace it answers with the same one. The
// client goes on with the key that it has: take up the new one with With.
func (c *Client) Rotate(ctx context.Context, options ...Option) (session.Issued, error) {
	return c.issued(ctx, c.request(http.MethodPost, "/v1/session/rotate", options).retryable())
}

// Reauthenticate proves anew who the called session's user is, and gives the session another key; the present one ends
// at once.
func (c *Client) Reauthenticate(ctx context.Context, p session.Proof, options ...Option) (session.Issued, error) {
	return c.issued(ctx, c.request(http.MethodPost, "/v1/session/reauthenticate", options).json(apiv1.FromProof(p)))
}

// Delegate makes a session for a program that acts for the called session's user, and ends with the called session. A
// call whose answer was lost may have made one, which no key opens: see session.Session.Label in lists.
func (c *Client) Delegate(ctx context.Context, d session.Delegation, options ...Option) (session.Issued, error) {
	return c.issued(ctx, c.request(http.MethodPost, "/v1/session/delegate", options).json(apiv1.FromDelegation(d)))
}

// EndIdentity ends the sessions of somebody whom an identity provider has logged out, for services and admins: those of
// its SID, or else all of its Subject.
func (c *Client) EndIdentity(ctx context.Context, i session.Identity, options ...Option) (session.Revoked, error) {
	r := c.request(http.MethodPost, "/v1/identity/logout", options).retryable()
	return c.revoked(ctx, r.json(apiv1.FromIdentity(i)))
}

// Check asks whether the called session is alive, and counts as a use unless Look, Local or MinIndex is given.
func (c *Client) Check(ctx context.Context, options ...Option) (session.Checked, error) {
	return c.checked(ctx, c.request(http.MethodGet, "/v1/session", options))
}

// Touch keeps the called session alive.
func (c *Client) Touch(ctx context.Context, options ...Option) (session.Checked, error) {
	return c.checked(ctx, c.request(http.MethodPost, "/v1/session/touch", options).retryable())
}

// PatchAttributes changes attributes of the called session; null removes one.
func (c *Client) PatchAttributes(
	ctx context.Context, p session.AttributePatch, options ...Option,
) (session.Checked, error) {
	return c.patch(ctx, c.request(http.MethodPatch, "/v1/session/attributes", options), p)
}

// SealAttributes is PatchAttributes for values that the cluster keeps encrypted.
func (c *Client) SealAttributes(
	ctx context.Context, p session.AttributePatch, options ...Option,
) (session.Checked, error) {
	return c.patch(ctx, c.request(http.MethodPatch, "/v1/session/sealed_attributes", options), p)
}

// Logout ends the called session. A key that opens nothing is no error.
func (c *Client) Logout(ctx context.Context, options ...Option) (session.Meta, error) {
	return c.change(ctx, c.request(http.MethodDelete, "/v1/session", options))
}

// GetSession returns one session, for its user and admins.
func (c *Client) GetSession(ctx context.Context, id session.ID, options ...Option) (session.Checked, error) {
	return c.checked(ctx, c.request(http.MethodGet, "/v1/sessions/"+id.String(), options))
}

// RevokeSession ends one session, for its user and admins.
func (c *Client) RevokeSession(ctx context.Context, id session.ID, options ...Option) (session.Meta, error) {
	return c.deletion(ctx, "/v1/sessions/"+id.String(), options)
}

// ListSessions returns one page of live sessions.
func (c *Client) ListSessions(
	ctx context.Context, f session.Filter, p session.Page, options ...Option,
) (session.SessionList, error) {
	r := c.request(http.MethodGet, "/v1/sessions", options)
	setFilter(r, f)
	setPage(r, p)
	r.flag("newest", p.Newest)
	return result(ctx, c, r, apiv1.SessionPage.ToDomain)
}

// Sessions goes through all live sessions that f selects, page by page. An error is the last thing that it yields.
func (c *Client) Sessions(ctx context.Context, f session.Filter, options ...Option) iter.Seq2[session.Session, error] {
	return pages(func(p session.Page) ([]session.Session, string, error) {
		list, err := c.ListSessions(ctx, f, p, options...)
		return list.Items, list.NextCursor, err
	})
}

// RevokeSessions ends the sessions that f selects. A zero f is refused: see RevokeAllSessions.
func (c *Client) RevokeSessions(ctx context.Context, f session.Filter, options ...Option) (session.Revoked, error) {
	r := c.request(http.MethodDelete, "/v1/sessions", options)
	setFilter(r, f)
	return c.revoked(ctx, r)
}

// RevokeAllSessions ends every session of the cluster that is not permanent, the caller's own included.
func (c *Client) RevokeAllSessions(ctx context.Context, options ...Option) (session.Revoked, error) {
	r := c.request(http.MethodDelete, "/v1/sessions", options)
	r.query("all", "true")
	return c.revoked(ctx, r)
}

// RevokeUserSessions ends a user's sessions.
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
		return session.Issued{}, unreadable(errors.New("no valid key and session id"))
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
		return session.Checked{}, unreadable(errors.New("no session id"))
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
