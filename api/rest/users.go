package rest

import (
	"net/http"
	"net/url"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

func (h *Handler) listUsers(c echo.Context, call contract.Call, p apiv1.ListUsersParams) error {
	list, err := h.Service.ListUsers(c.Request().Context(), call, session.PageRequest{Limit: p.Limit, Cursor: p.Cursor})
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, list.ResponseMeta, apiv1.FromUserList(list))
}

func (h *Handler) createUser(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.NewUser](h, c, call)
	if err != nil {
		return err
	}
	user, err := h.Service.CreateUser(c.Request().Context(), call, body.ToDomain())
	if err != nil {
		return err
	}
	c.Response().Header().Set(echo.HeaderLocation, "/v1/users/"+url.PathEscape(user.Name))
	return h.writeUser(c, &call, http.StatusCreated, user)
}

func (h *Handler) getUser(c echo.Context, call contract.Call, name string) error {
	user, err := h.Service.GetUser(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return h.writeUser(c, &call, http.StatusOK, user)
}

func (h *Handler) updateUser(c echo.Context, call contract.Call, name string, p apiv1.UpdateUserParams) error {
	body, version, err := readJSONAndIfMatch[apiv1.UserChange](h, c, call, p.IfMatch)
	if err != nil {
		return err
	}
	change := body.ToDomain()
	change.IfMatch = version
	user, err := h.Service.UpdateUser(c.Request().Context(), call, name, change)
	if err != nil {
		return err
	}
	return h.writeUser(c, &call, http.StatusOK, user)
}

func (h *Handler) deleteUser(c echo.Context, call contract.Call, name string) error {
	meta, err := h.Service.DeleteUser(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) issueSetupLink(c echo.Context, call contract.Call, name string) error {
	body, err := readJSON[apiv1.SetupSteps](h, c, call)
	if err != nil {
		return err
	}
	link, err := h.Service.IssueSetupLink(c.Request().Context(), call, name, body.ToDomain())
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, link.ResponseMeta, apiv1.FromSetupLink(link))
}

func (h *Handler) resetSecondFactors(c echo.Context, call contract.Call, name string) error {
	meta, err := h.Service.ResetSecondFactors(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) unlock(c echo.Context, call contract.Call, p apiv1.UnlockParams) error {
	address, err := parseOptionalAddress("client_ip", p.ClientIP)
	if err != nil {
		return err
	}
	which := session.UnlockRequest{User: p.User, ClientAddress: address}
	unlocked, err := h.Service.Unlock(c.Request().Context(), call, which)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, unlocked.ResponseMeta, apiv1.Unlocked{Counters: unlocked.Count})
}

func (h *Handler) userHistory(c echo.Context, call contract.Call, user string, p apiv1.UserHistoryParams) (err error) {
	query := session.HistoryQuery{Limit: p.Limit, Before: p.Cursor, Kind: session.EventKind(p.Event)}
	if query.User, err = username.FoldOwner(user); err == nil && p.SessionID != "" {
		query.Session, err = session.ParseID(p.SessionID)
	}
	if err != nil {
		return err
	}
	if query.Since, err = parseTimeParam("since", p.Since); err != nil {
		return err
	}
	if query.Until, err = parseTimeParam("until", p.Until); err != nil {
		return err
	}
	history, err := h.Service.History(c.Request().Context(), call, query)
	if err != nil {
		return err
	}
	return h.writeJSON(c, http.StatusOK, apiv1.FromHistory(history))
}

// parseTimeParam parses a query parameter in the format of RFC 3339. It returns the zero time for "".
func parseTimeParam(name, text string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil && text != "" {
		return at, session.Invalid(name, "must be a time such as 2026-03-01T09:30:00Z")
	}
	return at, nil
}

func (h *Handler) writeUser(c echo.Context, call *contract.Call, status int, user session.UserResult) error {
	setMetaHeaders(c, call, user.ResponseMeta)
	setETag(c, user.Version)
	return h.writeJSON(c, status, apiv1.FromUserResult(user))
}
