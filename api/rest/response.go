package rest

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// valueJSON is shared by all responses; net/http does not modify it.
var valueJSON = []string{httpx.JSONType}

// setMetaHeaders sets the log index of a response and, for a read that did not contact the leader, the age of its data.
func setMetaHeaders(c echo.Context, call *contract.Call, m session.ResponseMeta) {
	header := c.Response().Header()
	if m.Index != "" {
		header["Hydrastore-Index"] = []string{string(m.Index)}
	}
	contactedLeader := call.Consistency != contract.Local && call.MinIndex == ""
	if m.Age < 0 || contactedLeader {
		return
	}
	header["Age"] = []string{strconv.Itoa(apiv1.CeilSeconds(m.Age))}
	ms := (m.Age + time.Millisecond - 1) / time.Millisecond
	header["Hydrastore-Age-Ms"] = []string{strconv.FormatInt(int64(ms), 10)}
}

func setETag(c echo.Context, version uint64) {
	b := strconv.AppendUint(append(make([]byte, 0, 22), '"'), version, 10)
	c.Response().Header()["Etag"] = []string{string(append(b, '"'))}
}

// writeOK writes a 200 response with a model of package apiv1.
func (h *Handler) writeOK(c echo.Context, call *contract.Call, meta session.ResponseMeta, model any) error {
	setMetaHeaders(c, call, meta)
	return h.writeJSON(c, http.StatusOK, model)
}

// writeNoContent writes the 204 response to a change that has no result.
func writeNoContent(c echo.Context, call *contract.Call, meta session.ResponseMeta) error {
	setMetaHeaders(c, call, meta)
	return c.NoContent(http.StatusNoContent)
}

func (h *Handler) writeJSON(c echo.Context, status int, model any) error {
	body, err := json.Marshal(model)
	if err != nil {
		return err
	}
	c.Response().Header()[echo.HeaderContentType] = valueJSON
	return h.Budget.WriteResponse(c, status, body)
}

// writeBuffer writes JSON from a pooled buffer, and recycles the buffer.
func (h *Handler) writeBuffer(c echo.Context, status int, buffer *[]byte) error {
	defer h.Budget.PutBuffer(buffer)
	c.Response().Header()[echo.HeaderContentType] = valueJSON
	return h.Budget.WriteResponse(c, status, *buffer)
}

func (h *Handler) writeCheckResult(c echo.Context, call *contract.Call, checked *session.CheckResult) error {
	setMetaHeaders(c, call, checked.ResponseMeta)
	setETag(c, checked.AttributesVersion)
	buffer := h.Budget.GetBuffer()
	*buffer = appendCheckResult(*buffer, checked)
	return h.writeBuffer(c, http.StatusOK, buffer)
}

// writeIssuedSession writes a session with its key. Status 201 adds the Location header.
func (h *Handler) writeIssuedSession(
	c echo.Context, call *contract.Call, status int, issued *session.IssuedSession,
) error {
	setMetaHeaders(c, call, issued.ResponseMeta)
	setETag(c, issued.AttributesVersion)
	if status == http.StatusCreated {
		c.Response().Header()[echo.HeaderLocation] = []string{"/v1/sessions/" + issued.ID.String()}
	}
	buffer := h.Budget.GetBuffer()
	*buffer = appendIssuedSession(*buffer, issued)
	return h.writeBuffer(c, status, buffer)
}
