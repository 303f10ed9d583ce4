package rest

import (
	"net/http"
	"net/url"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (h *Handler) listApplications(c echo.Context, call contract.Call) error {
	all, meta, err := h.Service.ListApplications(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, meta, apiv1.FromApplications(all))
}

func (h *Handler) createApplication(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.NewApplication](h, c, call)
	if err != nil {
		return err
	}
	created, err := h.Service.CreateApplication(c.Request().Context(), call, body.ToDomain())
	if err != nil {
		return err
	}
	c.Response().Header().Set(echo.HeaderLocation, "/v1/applications/"+url.PathEscape(created.Name))
	return h.writeIssuedApplication(c, &call, created)
}

func (h *Handler) getApplication(c echo.Context, call contract.Call, name string) error {
	a, meta, err := h.Service.GetApplication(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, meta, apiv1.FromApplication(a))
}

func (h *Handler) surveyApplication(c echo.Context, call contract.Call, name string) error {
	survey, meta, err := h.Service.SurveyApplication(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, meta, apiv1.FromKeySurvey(survey))
}

func (h *Handler) updateApplication(c echo.Context, call contract.Call, name string) error {
	change, err := readJSON[apiv1.ApplicationChange](h, c, call)
	if err != nil {
		return err
	}
	a, meta, err := h.Service.UpdateApplication(c.Request().Context(), call, name, change.ToDomain())
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, meta, apiv1.FromApplication(a))
}

func (h *Handler) deleteApplication(c echo.Context, call contract.Call, name string) error {
	revoked, err := h.Service.DeleteApplication(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, revoked.ResponseMeta, apiv1.FromRevokeResult(revoked))
}

func (h *Handler) issueApplicationKey(c echo.Context, call contract.Call, name string) error {
	issued, err := h.Service.IssueApplicationKey(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return h.writeIssuedApplication(c, &call, issued)
}

func (h *Handler) findApplicationSession(c echo.Context, call contract.Call, name string) error {
	body, err := readJSON[apiv1.CookieQuery](h, c, call)
	if err != nil {
		return err
	}
	ctx := c.Request().Context()
	found, meta, err := h.Service.FindApplicationSession(ctx, call, name, body.Cookie)
	if err != nil {
		return err
	}
	history, err := h.Service.History(ctx, call, session.HistoryQuery{Keys: found.Fingerprints, Before: body.Cursor})
	if err != nil {
		return err
	}
	q := session.CookieQuery{Application: name, Cookie: body.Cookie}
	if found.Bans, err = h.Service.FindApplicationBans(ctx, call, q, history.Events); err != nil {
		return err
	}
	return h.writeOK(c, &call, meta, apiv1.FromSessionLookup(found, history))
}

func (h *Handler) writeIssuedApplication(c echo.Context, call *contract.Call, a session.ApplicationWithKey) error {
	setMetaHeaders(c, call, a.ResponseMeta)
	a.Address = h.RedisEndpoint(c.Request()).URL(a)
	return h.writeJSON(c, http.StatusCreated, apiv1.FromIssuedApplication(a))
}

// RedisEndpoint returns the Redis protocol listener at the host of the request, which the caller can reach.
func (h *Handler) RedisEndpoint(r *http.Request) protocol.RedisEndpoint {
	host := (&url.URL{Host: r.Host}).Hostname()
	if h.Operator {
		host = h.OperatorHost
	}
	return protocol.RedisEndpoint{Host: host, Port: h.RedisPort, TLS: h.RedisTLS}
}
