package api

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/rest"
	"github.com/hydrastore/hydrastore/session"
)

// ListApplications answers GET /v1/applications.
func (h *handlers) ListApplications(c echo.Context, p rest.ListApplicationsParams) error {
	call, err := h.readCall(c, p.Consistency, p.MinIndex)
	if err != nil {
		return err
	}
	all, meta, err := h.service.ListApplications(c.Request().Context(), call)
	if err != nil {
		return err
	}
	setReadMeta(c, &call, meta)
	page := rest.ApplicationPage{Items: make([]rest.Application, len(all))}
	for i, a := range all {
		page.Items[i] = applicationModel(a)
	}
	return h.writeList(c, page)
}

// CreateApplication answers POST /v1/applications.
func (h *handlers) CreateApplication(c echo.Context) error {
	call, err := h.call(c)
	if err != nil {
		return err
	}
	var a session.Application
	if err := h.readBody(c, call, func(body []byte) (err error) {
		a, err = decodeNewApplication(body)
		return err
	}); err != nil {
		return err
	}
	created, err := h.service.CreateApplication(c.Request().Context(), call, a)
	if err != nil {
		return err
	}
	c.Response().Header().Set(echo.HeaderLocation, "/v1/applications/"+url.PathEscape(created.Name))
	return h.answerNewApplication(c, created)
}

// GetApplication answers GET /v1/applications/{name}.
func (h *handlers) GetApplication(c echo.Context, name string, p rest.GetApplicationParams) error {
	call, err := h.readCall(c, p.Consistency, p.MinIndex)
	if err != nil {
		return err
	}
	a, meta, err := h.service.GetApplication(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	setReadMeta(c, &call, meta)
	return writeModel(c, http.StatusOK, applicationModel(a))
}

// UpdateApplication answers PATCH /v1/applications/{name}.
func (h *handlers) UpdateApplication(c echo.Context, name string) error {
	call, err := h.call(c)
	if err != nil {
		return err
	}
	var change applicationChange
	if err := h.readBody(c, call, func(body []byte) (err error) {
		change, err = decodeApplicationChange(body)
		return err
	}); err != nil {
		return err
	}
	a, _, err := h.service.GetApplication(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	a, meta, err := h.service.UpdateApplication(c.Request().Context(), call, change.over(a))
	if err != nil {
		return err
	}
	setMeta(c, meta)
	return writeModel(c, http.StatusOK, applicationModel(a))
}

// DeleteApplication answers DELETE /v1/applications/{name}.
func (h *handlers) DeleteApplication(c echo.Context, name string) error {
	call, err := h.call(c)
	if err != nil {
		return err
	}
	revoked, err := h.service.DeleteApplication(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return answerRevoked(c, revoked)
}

// IssueApplicationKey answers POST /v1/applications/{name}/keys.
func (h *handlers) IssueApplicationKey(c echo.Context, name string) error {
	call, err := h.call(c)
	if err != nil {
		return err
	}
	issued, err := h.service.IssueApplicationKey(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return h.answerNewApplication(c, issued)
}

func (h *handlers) answerNewApplication(c echo.Context, a session.NewApplication) error {
	setMeta(c, a.Meta)
	m := applicationModel(a.Application)
	return writeModel(c, http.StatusCreated, rest.IssuedApplication{
		Key: a.Key.Reveal(), Name: m.Name, Policy: m.Policy, UserField: m.UserField, People: m.People,
		Framework: m.Framework, Profile: m.Profile, Warnings: m.Warnings,
		SessionPatterns: m.SessionPatterns, MaxMemoryBytes: m.MaxMemoryBytes, Eviction: m.Eviction, Scripts: m.Scripts,
		Sessions: m.Sessions, Usage: m.Usage, CreatedAt: m.CreatedAt, Address: unlessZero(h.redisAddress(c, a)),
	})
}

// redisAddress is what an application's session library needs: the host that was asked here, as whoever asks can reach
// it.
func (h *handlers) redisAddress(c echo.Context, a session.NewApplication) string {
	config := h.server.config
	if config.RedisPort == 0 {
		return ""
	}
	host := (&url.URL{Host: c.Request().Host}).Hostname()
	if h.operator {
		host = config.OperatorHost
	}
	address := url.URL{
		Scheme: "redis", User: url.UserPassword(a.Name, a.Key.Reveal()),
		Host: net.JoinHostPort(host, strconv.Itoa(config.RedisPort)),
	}
	if config.RedisTLS {
		address.Scheme = "rediss"
	}
	return address.String()
}

func applicationModel(a session.Application) rest.Application {
	return rest.Application{
		Name: a.Name, Policy: a.Policy, UserField: a.UserField, People: a.People,
		Framework: a.Framework, Profile: a.Profile, Warnings: append([]string{}, a.Warnings...),
		SessionPatterns: append([]string{}, a.SessionPatterns...), MaxMemoryBytes: a.MaxMemoryBytes,
		Eviction: rest.Eviction(cmp.Or(a.Eviction, session.EvictAnonymous)), Scripts: !a.ScriptsDisabled,
		Sessions: a.Sessions, Usage: usageModel(a.Usage), CreatedAt: rest.Timestamp{Time: a.CreatedAt},
	}
}

func usageModel(u session.ApplicationUsage) rest.ApplicationUsage {
	incidents := make([]rest.Incident, len(u.Incidents))
	for i, in := range u.Incidents {
		incidents[i] = rest.Incident{
			Kind: string(in.Kind), Detail: in.Detail, Count: in.Count, LastAt: rest.Timestamp{Time: in.LastAt},
		}
	}
	return rest.ApplicationUsage{
		MemoryBytes: u.MemoryBytes, QuotaBytes: u.QuotaBytes, PlainKeys: u.PlainKeys, Incidents: incidents,
		UserSessions: u.UserSessions, UnreadableSessions: u.UnreadableSessions,
	}
}
