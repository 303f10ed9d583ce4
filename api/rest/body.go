package rest

import (
	"context"
	"mime"
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// readJSON decodes the body of a request that needs a key. It authenticates first, so that an unauthenticated client
// cannot make the server wait for a body or hold one.
func readJSON[M any](h *Handler, c echo.Context, call contract.Call) (model M, err error) {
	if err = h.authenticate(c.Request().Context(), call); err == nil {
		err = h.readBody(c, h.MaxBodyBytes, &model)
	}
	return model, err
}

// readLoginBody decodes the body of a login, which needs no key unless the body exceeds MaxKeylessBodyBytes.
func (h *Handler) readLoginBody(c echo.Context, call contract.Call) (model apiv1.LoginRequest, err error) {
	limit, length := h.MaxKeylessBodyBytes, c.Request().ContentLength
	if (call.Operator || !call.Key.IsZero()) && (length < 0 || length > limit) {
		if err = h.authenticate(c.Request().Context(), call); err == nil {
			limit = h.MaxBodyBytes
		} else if length >= 0 {
			return model, err
		}
	}
	err = h.readBody(c, limit, &model)
	return model, err
}

// authenticate verifies the caller's key, usually from this node's memory. An unknown key may be so new that only the
// leader has it. The service authorizes the operation later.
func (h *Handler) authenticate(ctx context.Context, call contract.Call) error {
	if call.Operator {
		return nil
	}
	call.Consistency, call.MinIndex = contract.Local, ""
	_, err := h.Service.Identify(ctx, call)
	if err != nil && !call.Key.IsZero() {
		call.Consistency = contract.Linearizable
		_, err = h.Service.Identify(ctx, call)
	}
	return err
}

func (h *Handler) readBody(c echo.Context, limit int64, model any) error {
	if err := checkMediaType(c.Request()); err != nil {
		return err
	}
	buffer := h.Budget.GetBuffer()
	defer h.Budget.PutBuffer(buffer)
	if err := httpx.ReadBody(c.Request(), buffer, limit); err != nil {
		return err
	}
	return decodeRequestModel(*buffer, model)
}

// checkMediaType requires uncompressed JSON in UTF-8. This also blocks cross-site HTML forms.
func checkMediaType(r *http.Request) error {
	if err := httpx.RequireUncompressed(r); err != nil {
		return err
	}
	given := r.Header[echo.HeaderContentType]
	if len(given) == 1 && given[0] == httpx.JSONType {
		return nil
	}
	if len(given) != 1 {
		return httpx.UnsupportedMediaType(echo.HeaderContentType, "must be given once, as "+httpx.JSONType)
	}
	mediaType, parameters, err := mime.ParseMediaType(given[0])
	isMergePatch := mediaType == "application/merge-patch+json" && r.Method == http.MethodPatch
	known := mediaType == httpx.JSONType || isMergePatch
	if err != nil || !known {
		return httpx.UnsupportedMediaType(echo.HeaderContentType, "must be "+httpx.JSONType)
	}
	if charset, given := parameters["charset"]; given && !strings.EqualFold(charset, "utf-8") {
		return httpx.UnsupportedMediaType(echo.HeaderContentType, "JSON must be UTF-8; no other charset is supported")
	}
	return nil
}
