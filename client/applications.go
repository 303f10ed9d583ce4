package client

import (
	"cmp"
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/client/internal/wire"
	"github.com/hydrastore/hydrastore/session"
)

// ListApplications returns all applications in the order of their names.
func (c *Client) ListApplications(
	ctx context.Context, options ...Option,
) ([]session.Application, session.Meta, error) {
	a, err := c.do(ctx, c.request(http.MethodGet, "/v1/applications", options))
	if err != nil {
		return nil, session.Meta{}, err
	}
	var page wire.ApplicationPage
	meta, err := a.read(&page)
	all := make([]session.Application, len(page.Items))
	for i, w := range page.Items {
		all[i] = applicationOf(w)
	}
	return all, meta, err
}

// CreateApplication makes an application, with its account and a key that opens its space of sessions. Only the name
// is needed.
func (c *Client) CreateApplication(
	ctx context.Context, a session.Application, options ...Option,
) (session.NewApplication, error) {
	r, s := c.request(http.MethodPost, "/v1/applications", options), applicationSettings(a)
	if err := r.json(wire.NewApplication{
		Name: a.Name, Policy: s.Policy, UserField: s.UserField, People: s.People, Framework: s.Framework, Profile: s.Profile,
		SessionPatterns: s.SessionPatterns, MaxMemoryBytes: s.MaxMemoryBytes, Eviction: s.Eviction, Scripts: s.Scripts,
	}); err != nil {
		return session.NewApplication{}, err
	}
	return c.newApplication(ctx, r)
}

// GetApplication returns one application.
func (c *Client) GetApplication(
	ctx context.Context, name string, options ...Option,
) (session.Application, session.Meta, error) {
	return c.application(ctx, c.request(http.MethodGet, applicationPath(name), options))
}

// UpdateApplication replaces all that can be chosen of an application but its name.
func (c *Client) UpdateApplication(
	ctx context.Context, a session.Application, options ...Option,
) (session.Application, session.Meta, error) {
	r := c.request(http.MethodPatch, applicationPath(a.Name), options)
	if err := r.json(applicationSettings(a)); err != nil {
		return session.Application{}, session.Meta{}, err
	}
	return c.application(ctx, r)
}

// IssueApplicationKey gives an application another key. Earlier ones work on.
func (c *Client) IssueApplicationKey(
	ctx context.Context, name string, options ...Option,
) (session.NewApplication, error) {
	return c.newApplication(ctx, c.request(http.MethodPost, applicationPath(name)+"/keys", options))
}

// DeleteApplication ends an application's keys and sessions and removes it.
func (c *Client) DeleteApplication(ctx context.Context, name string, options ...Option) (session.Revoked, error) {
	return c.revoked(ctx, c.request(http.MethodDelete, applicationPath(name), options))
}

func (c *Client) application(ctx context.Context, r *request) (session.Application, session.Meta, error) {
	a, err := c.do(ctx, r)
	if err != nil {
		return session.Application{}, session.Meta{}, err
	}
	var w wire.Application
	meta, err := a.read(&w)
	return applicationOf(w), meta, err
}

func (c *Client) newApplication(ctx context.Context, r *request) (session.NewApplication, error) {
	a, err := c.do(ctx, r)
	if err != nil {
		return session.NewApplication{}, err
	}
	var w wire.IssuedApplication
	meta, err := a.read(&w)
	if err != nil {
		return session.NewApplication{}, err
	}
	key, err := session.ParseKey(w.Key)
	if err != nil {
		return session.NewApplication{}, unreadable(err)
	}
	return session.NewApplication{Application: applicationOf(wire.Application{
		Name: w.Name, Policy: w.Policy, UserField: w.UserField, People: w.People, Sessions: w.Sessions,
		Framework: w.Framework, Profile: w.Profile, Warnings: w.Warnings,
		SessionPatterns: w.SessionPatterns, MaxMemoryBytes: w.MaxMemoryBytes, Eviction: w.Eviction, Scripts: w.Scripts,
		Usage: w.Usage, CreatedAt: w.CreatedAt,
	}), Key: key, Address: orEmpty(w.Address), Meta: meta}, nil
}

func applicationOf(w wire.Application) session.Application {
	return session.Application{
		Name: w.Name, Policy: w.Policy, UserField: w.UserField, People: w.People, Sessions: w.Sessions,
		Framework: w.Framework, Profile: w.Profile, Warnings: w.Warnings,
		SessionPatterns: w.SessionPatterns, MaxMemoryBytes: w.MaxMemoryBytes, Eviction: session.Eviction(w.Eviction),
		ScriptsDisabled: !w.Scripts, Usage: usageOf(w.Usage), CreatedAt: w.CreatedAt.UTC(),
	}
}

// usageOf leaves Databases empty: only INFO on the Redis port reports them.
func usageOf(w wire.ApplicationUsage) session.ApplicationUsage {
	u := session.ApplicationUsage{
		MemoryBytes: w.MemoryBytes, QuotaBytes: w.QuotaBytes, PlainKeys: w.PlainKeys,
		UserSessions: w.UserSessions, UnreadableSessions: w.UnreadableSessions,
	}
	for _, in := range w.Incidents {
		u.Incidents = append(u.Incidents, session.Incident{
			Kind: session.IncidentKind(in.Kind), Detail: in.Detail, Count: in.Count, LastAt: in.LastAt.UTC(),
		})
	}
	return u
}

func applicationSettings(a session.Application) wire.ApplicationChange {
	return wire.ApplicationChange{
		Policy: &a.Policy, UserField: &a.UserField, People: &a.People, Framework: &a.Framework, Profile: &a.Profile,
		SessionPatterns: new(append([]string{}, a.SessionPatterns...)), MaxMemoryBytes: &a.MaxMemoryBytes,
		Eviction: new(wire.Eviction(cmp.Or(a.Eviction, session.EvictAnonymous))), Scripts: new(!a.ScriptsDisabled),
	}
}

func applicationPath(name string) string { return "/v1/applications/" + url.PathEscape(name) }
