package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// ListApplications returns all applications, sorted by name.
func (c *Client) ListApplications(
	ctx context.Context, options ...Option,
) ([]session.Application, session.ResponseMeta, error) {
	page, meta, err := fetchAndDecode[apiv1.ApplicationPage](ctx, c,
		c.newRequest(http.MethodGet, "/v1/applications", options))
	return page.ToDomain(), meta, err
}

// CreateApplication creates an application with its account and a key for its keyspace. Only the name is required.
func (c *Client) CreateApplication(
	ctx context.Context, a session.Application, options ...Option,
) (session.ApplicationWithKey, error) {
	r := c.newRequest(http.MethodPost, "/v1/applications", options)
	return c.fetchApplicationWithKey(ctx, r.withJSONBody(apiv1.FromNewApplication(a)))
}

// GetApplication returns one application.
func (c *Client) GetApplication(
	ctx context.Context, name string, options ...Option,
) (session.Application, session.ResponseMeta, error) {
	model, meta, err := fetchAndDecode[apiv1.Application](ctx, c,
		c.newRequest(http.MethodGet, applicationPath(name), options))
	return model.ToDomain(), meta, err
}

// SurveyApplication describes a sample of an application's keys, and proposes a profile if no user is recognised.
func (c *Client) SurveyApplication(
	ctx context.Context, name string, options ...Option,
) (session.KeySurvey, session.ResponseMeta, error) {
	model, meta, err := fetchAndDecode[apiv1.KeySurvey](ctx, c,
		c.newRequest(http.MethodGet, applicationPath(name)+"/survey", options))
	return model.ToDomain(), meta, err
}

// UpdateApplication changes the given settings of an application, and returns the result. It undoes no concurrent
// change of the others.
func (c *Client) UpdateApplication(
	ctx context.Context, name string, ch session.ApplicationChange, options ...Option,
) (session.Application, session.ResponseMeta, error) {
	r := c.newRequest(http.MethodPatch, applicationPath(name), options).withJSONBody(apiv1.FromApplicationChange(ch))
	model, meta, err := fetchAndDecode[apiv1.Application](ctx, c, r)
	return model.ToDomain(), meta, err
}

// IssueApplicationKey issues an additional key for an application. Earlier keys stay valid.
func (c *Client) IssueApplicationKey(
	ctx context.Context, name string, options ...Option,
) (session.ApplicationWithKey, error) {
	return c.fetchApplicationWithKey(ctx, c.newRequest(http.MethodPost, applicationPath(name)+"/keys", options))
}

// FindApplicationSession describes the session that an application's cookie stands for, and returns a page of its
// events from the audit log of the responding node.
func (c *Client) FindApplicationSession(
	ctx context.Context, q session.CookieQuery, options ...Option,
) (session.SessionLookup, session.HistoryPage, error) {
	r := c.newRequest(http.MethodPost, applicationPath(q.Application)+"/lookup", options).markRetryable()
	body := apiv1.CookieQuery{Cookie: q.Cookie, Cursor: q.Before}
	model, _, err := fetchAndDecode[apiv1.SessionLookup](ctx, c, r.withJSONBody(body))
	found, history := model.ToDomain()
	return found, history, err
}

// DeleteApplication revokes an application's keys and sessions and deletes it.
func (c *Client) DeleteApplication(ctx context.Context, name string, options ...Option) (session.RevokeResult, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodDelete, applicationPath(name), options), apiv1.Revoked.ToDomain)
}

func (c *Client) fetchApplicationWithKey(ctx context.Context, r *request) (session.ApplicationWithKey, error) {
	issued, err := fetchResult(ctx, c, r, apiv1.IssuedApplication.ToDomain)
	if err == nil && issued.Key.IsZero() {
		return session.ApplicationWithKey{}, errMalformedResponse(errors.New("no valid key"))
	}
	return issued, err
}

func applicationPath(name string) string { return "/v1/applications/" + url.PathEscape(name) }
