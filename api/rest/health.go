package rest

import (
	"context"
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// Paths of the health checks.
const (
	PathLivez  = "/livez"
	PathReadyz = "/readyz"
)

func (h *Handler) index(c echo.Context) error {
	if h.Index == nil {
		return c.Redirect(http.StatusFound, protocol.ConsolePath)
	}
	return h.writeJSON(c, http.StatusOK, *h.Index)
}

func (h *Handler) livez(c echo.Context) error {
	return h.writeJSON(c, http.StatusOK, apiv1.Health{Status: "ok"})
}

func (h *Handler) readyz(c echo.Context, p apiv1.ReadyzParams) error {
	if err := h.Ready(p.For != ""); err != nil {
		return err
	}
	return h.writeJSON(c, http.StatusOK, apiv1.Health{Status: "ready"})
}

// openAPI needs a slot, because any client can ask for the large document with a few bytes.
func (h *Handler) openAPI(c echo.Context) error {
	ctx, cancel := context.WithTimeout(c.Request().Context(), h.ReadTimeout)
	defer cancel()
	release, err := h.DocumentSlots.Acquire(ctx, clientnet.Subnet(h.Addresses.ClientAddr(c.Request())).String())
	if err != nil {
		return err
	}
	defer release()
	return httpx.WriteBlob(c, http.StatusOK, "application/yaml", h.Document)
}
