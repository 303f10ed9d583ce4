package rest

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (h *Handler) check(c echo.Context, call contract.Call, p apiv1.CheckParams) error {
	check := h.Service.Check
	switch {
	case p.Touch == nil:
	case !*p.Touch:
		check = h.Service.Peek
	case p.MinIndex != "":
		return session.Invalid("touch",
			"touch=true and min_index are mutually exclusive: a min_index read never touches the session")
	default:
		call.Consistency = contract.Linearizable // a touch needs the leader
	}
	call.MaxAuthAge, call.SecondFactor = time.Duration(p.MaxAuthAge), p.SecondFactor
	checked, err := check(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeCheckResult(c, &call, &checked)
}

func (h *Handler) touch(c echo.Context, call contract.Call) error {
	checked, err := h.Service.Touch(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeCheckResult(c, &call, &checked)
}

func (h *Handler) rotate(c echo.Context, call contract.Call) error {
	issued, err := h.Service.Rotate(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeRotatedSessionKey(c, &call, &issued)
}

func (h *Handler) reauthenticate(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.Credentials](h, c, call)
	if err != nil {
		return err
	}
	issued, err := h.Service.Reauthenticate(c.Request().Context(), call, body.ToDomain())
	if err != nil {
		return err
	}
	return h.writeRotatedSessionKey(c, &call, &issued)
}

// writeRotatedSessionKey writes a session's new key. If the old key came in a cookie, it also replaces the cookie.
func (h *Handler) writeRotatedSessionKey(c echo.Context, call *contract.Call, issued *session.IssuedSession) error {
	if _, asHeader := c.Request().Header[echo.HeaderAuthorization]; !asHeader && call.Subject == nil {
		h.Cookies.SetIfSameOrigin(c.Response().Header(), c.Request(), issued)
	}
	return h.writeIssuedSession(c, call, http.StatusOK, issued)
}

// delegate creates a delegated session. It sets no cookie, because the new key is for a script or agent, and the
// browser keeps its own session.
func (h *Handler) delegate(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.Delegation](h, c, call)
	if err != nil {
		return err
	}
	issued, err := h.Service.Delegate(c.Request().Context(), call, body.ToDomain())
	if err != nil {
		return err
	}
	return h.writeIssuedSession(c, &call, http.StatusCreated, &issued)
}

func (h *Handler) patchAttributes(c echo.Context, call contract.Call, p apiv1.PatchAttributesParams) error {
	return h.applyAttributePatch(c, call, p.IfMatch, h.Service.PatchAttributes)
}

func (h *Handler) sealAttributes(c echo.Context, call contract.Call, p apiv1.SealAttributesParams) error {
	return h.applyAttributePatch(c, call, p.IfMatch, h.Service.SealAttributes)
}

// attributePatchFunc is the service's PatchAttributes or SealAttributes.
type attributePatchFunc func(
	context.Context, contract.Call, session.AttributePatch, *uint64,
) (session.CheckResult, error)

func (h *Handler) applyAttributePatch(
	c echo.Context, call contract.Call, ifMatch *string, change attributePatchFunc,
) error {
	patch, version, err := readJSONAndIfMatch[session.AttributePatch](h, c, call, ifMatch)
	if err != nil {
		return err
	}
	checked, err := change(c.Request().Context(), call, patch, version)
	if err != nil {
		return err
	}
	return h.writeCheckResult(c, &call, &checked)
}

// logout returns 204 for an unknown or malformed key, too.
func (h *Handler) logout(c echo.Context, p apiv1.LogoutParams) error {
	call, err := h.subjectCall(c, subject{p.HydrastoreSession, p.HydrastoreClientIP, p.HydrastoreUserAgent})
	var bad *malformedSessionKeyError
	switch {
	case errors.As(err, &bad) && bad.coded.Field == HeaderSession:
		// The service must still authorize the caller, so it gets a key that matches no session.
		if call.Subject.Key, err = randomSessionKey(); err != nil {
			return err
		}
	case errors.As(err, &bad) && p.HydrastoreSession == nil:
		h.Cookies.Clear(c.Response().Header(), c.Request())
		return c.NoContent(http.StatusNoContent)
	case err != nil:
		return err
	}
	meta, err := h.Service.Logout(c.Request().Context(), call)
	if err != nil {
		return err
	}
	h.Cookies.Clear(c.Response().Header(), c.Request())
	return writeNoContent(c, &call, meta)
}
