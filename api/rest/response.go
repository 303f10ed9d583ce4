package rest

import (
	"bytes"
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

// writeJSON writes a model of package apiv1. Passing a pointer saves encoding/json a copy of each timestamp and ID.
func (h *Handler) writeJSON(c echo.Context, status int, model any) error {
	buffer := h.Budget.GetBuffer()
	defer h.Budget.PutBuffer(buffer)
	body := bytes.NewBuffer(*buffer)
	encoder := json.NewEncoder(body)
	encoder.SetEscapeHTML(false) // attribute values keep their canonical form, on which their size limit is based
	if err := encoder.Encode(model); err != nil {
		return err
	}
	*buffer = bytes.TrimSuffix(body.Bytes(), []byte("\n"))
	c.Response().Header()[echo.HeaderContentType] = valueJSON
	return h.Budget.WriteResponse(c, status, *buffer)
}

func (h *Handler) writeCheckResult(c echo.Context, call *contract.Call, checked *session.CheckResult) error {
	setMetaHeaders(c, call, checked.ResponseMeta)
	setETag(c, checked.AttributesVersion)
	return h.writeJSON(c, http.StatusOK, new(apiv1.FromCheckResult(*checked)))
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
	return h.writeJSON(c, status, new(apiv1.FromIssuedSession(*issued)))
}
