package rest

import (
	"errors"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// login creates a session. If the request has a password, a malformed session key is ignored, as an expired one is.
// Otherwise a browser with a malformed cookie, which no page can remove, could never log in again.
func (h *Handler) login(c echo.Context, p apiv1.LoginParams) error {
	call, err := h.callFromLoginHeaders(c, p)
	var bad *malformedSessionKeyError
	if err != nil && !errors.As(err, &bad) {
		return err
	}
	body, err := h.readLoginBody(c, call)
	if err != nil {
		return err
	}
	login := body.ToDomain()
	if bad != nil && (login.Trusted || p.HydrastoreSession != nil) {
		return bad
	}
	if login.IdempotencyKey, err = parseIdempotencyKey(p.IdempotencyKey); err != nil {
		return err
	}
	// A permanent key is an API key, so it must not replace the browser's cookie.
	isBrowserLogin := !login.Trusted && !login.Permanent && login.Site == ""
	setsCookie := isBrowserLogin && h.Cookies.Enabled() && httpx.IsSameOrigin(c.Request())
	if setsCookie {
		login.Site = httpx.SiteHost(c.Request())
	}
	issued, err := h.Service.Login(c.Request().Context(), call, login)
	if err != nil {
		if !login.Trusted && (login.ClientAddress.IsValid() || login.UserAgent != "") { // only a service may set these
			err = h.ClassifyAuthError(c, err)
		}
		return err
	}
	if !login.Trusted { // a service counts, not its user
		call.MarkAuthenticated(fairqueue.Principal{Name: issued.User})
	}
	if setsCookie {
		h.Cookies.SetIfSameOrigin(c.Response().Header(), c.Request(), &issued)
	}
	return h.writeIssuedSession(c, &call, http.StatusCreated, &issued)
}

// callFromLoginHeaders builds the contract.Call for a login, which may carry the key of a session to replace. A
// malformed key, like an expired one, replaces nothing.
func (h *Handler) callFromLoginHeaders(c echo.Context, p apiv1.LoginParams) (contract.Call, error) {
	for _, name := range subjectHeaders[1:] {
		if err := rejectOnBehalfOfHeader(c, name); err != nil {
			return contract.Call{}, err
		}
	}
	call, err := h.subjectCall(c, subject{session: p.HydrastoreSession})
	var bad *malformedSessionKeyError
	if errors.As(err, &bad) && bad.coded.Field == HeaderSession {
		call.Subject.Key, err = randomSessionKey()
	}
	return call, err
}

func (h *Handler) listSessions(c echo.Context, call contract.Call, p apiv1.ListSessionsParams) error {
	filter, err := sessionFilter(p)
	if err != nil {
		return err
	}
	page := session.PageRequest{Limit: p.Limit, Cursor: p.Cursor, Newest: p.Newest}
	list, err := h.Service.ListSessions(c.Request().Context(), call, filter, page)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, list.ResponseMeta, apiv1.FromSessionList(list))
}

func (h *Handler) listUserSessions(
	c echo.Context, call contract.Call, user string, p apiv1.ListUserSessionsParams,
) error {
	return h.listSessions(c, call, apiv1.ListSessionsParams{
		User: user, Permanent: p.Permanent, Limit: p.Limit, Cursor: p.Cursor,
	})
}

// revokeSessions requires a filter or all=true, so that an omitted parameter cannot revoke every session.
func (h *Handler) revokeSessions(c echo.Context, call contract.Call, p apiv1.RevokeSessionsParams) error {
	filter, err := sessionFilter(apiv1.ListSessionsParams{
		User: p.User, ClientIP: p.ClientIP, Policy: p.Policy, IdleLongerThan: p.IdleLongerThan, Permanent: p.Permanent,
		Application: p.Application, UserPrefix: p.UserPrefix,
	})
	switch {
	case err != nil:
		return err
	case filter.IsZero() && !p.All:
		return session.Invalid("all",
			"specify a filter (user, user_prefix, client_ip, policy, idle_longer_than, permanent, application), or all=true "+
				"to revoke every session that is not permanent")
	case !filter.IsZero() && p.All:
		return session.Invalid("all", "all=true and a filter are mutually exclusive")
	}
	revoked, err := h.Service.RevokeSessions(c.Request().Context(), call, filter)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, revoked.ResponseMeta, apiv1.FromRevokeResult(revoked))
}

func (h *Handler) revokeUserSessions(
	c echo.Context, call contract.Call, user string, p apiv1.RevokeUserSessionsParams,
) error {
	user, err := username.FoldOwner(user)
	if err != nil {
		return err
	}
	which := session.UserSessionFilter{Permanent: p.Permanent, ExceptCurrent: p.Except != ""}
	revoked, err := h.Service.RevokeUserSessions(c.Request().Context(), call, user, which)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, revoked.ResponseMeta, apiv1.FromRevokeResult(revoked))
}

func (h *Handler) logoutIdentity(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.IdentityLogout](h, c, call)
	if err != nil {
		return err
	}
	revoked, err := h.Service.RevokeIdentity(c.Request().Context(), call,
		contract.ProviderLogout{ProviderIdentity: body.ToDomain()})
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, revoked.ResponseMeta, apiv1.FromRevokeResult(revoked))
}

func (h *Handler) getSession(c echo.Context, call contract.Call, rawID string) error {
	id, err := session.ParseID(rawID)
	if err != nil {
		return err
	}
	checked, err := h.Service.GetSession(c.Request().Context(), call, id)
	if err != nil {
		return err
	}
	return h.writeCheckResult(c, &call, &checked)
}

func (h *Handler) revokeSession(c echo.Context, call contract.Call, rawID string) error {
	id, err := session.ParseID(rawID)
	if err != nil {
		return err
	}
	meta, err := h.Service.RevokeSession(c.Request().Context(), call, id)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

// sessionFilter converts query parameters to a session filter. It normalizes names itself, because a name that
// normalizes to "" must not become a filter that selects everything.
func sessionFilter(p apiv1.ListSessionsParams) (f session.Filter, err error) {
	f = session.Filter{Policy: p.Policy, Permanent: p.Permanent, IdleLongerThan: time.Duration(p.IdleLongerThan)}
	f.ClientAddress, err = parseOptionalAddress("client_ip", p.ClientIP)
	if err == nil && p.User != "" {
		f.User, err = username.FoldOwner(p.User)
	}
	if err == nil && p.UserPrefix != "" {
		f.UserPrefix, err = username.FoldPrefix(p.UserPrefix)
	}
	if err == nil && p.Policy != "" {
		err = contract.ValidatePolicyName(p.Policy)
	}
	if err == nil && p.Application != "" {
		f.Application, err = username.Fold(p.Application)
	}
	return f, err
}
