package rest

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/device"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// bindDevice binds a session to a device. Like refreshDevice, it sets no cookie, because the calling application
// manages its own.
func (h *Handler) bindDevice(c echo.Context, call contract.Call, p apiv1.BindDeviceParams) error {
	issued, err := h.Service.BindDevice(c.Request().Context(), call, contract.DeviceProof{Token: p.SecureSessionResponse})
	if err != nil {
		return err
	}
	return h.writeIssuedSession(c, &call, http.StatusOK, &issued)
}

func (h *Handler) refreshDevice(c echo.Context, call contract.Call, p apiv1.RefreshDeviceParams) error {
	if p.Session == "" {
		return session.Invalid("session", "is needed: the id of the session")
	}
	id, err := session.ParseID(p.Session)
	if err != nil {
		return err
	}
	proof := contract.DeviceProof{Session: id, Token: p.SecureSessionResponse}
	result, err := h.Service.RefreshDevice(c.Request().Context(), call, proof)
	if err != nil {
		return err
	}
	if result.Challenge != "" {
		c.Response().Header().Set(device.HeaderChallenge, `"`+result.Challenge+`"`)
		return errDeviceChallengeRequired()
	}
	return h.writeIssuedSession(c, &call, http.StatusOK, &result.IssuedSession)
}
