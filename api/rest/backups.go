package rest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/session"
)

// fileType is the media type of backups.
const fileType = "application/octet-stream"

// backup serves GET /v1/cluster/backup. It takes as long as the client reads, but no read may take longer than any
// other answer.
func (h *Handler) backup(c echo.Context, call session.Call) error {
	backup, err := h.Service.Backup(c.Request().Context(), call)
	if err != nil {
		return err
	}
	defer backup.Release()
	c.Response().Header().Set(echo.HeaderContentType, fileType)
	if c.Request().Method == http.MethodHead {
		c.Response().WriteHeader(http.StatusOK)
		return nil
	}
	to := &patientWriter{c.Response(), http.NewResponseController(c.Response()), h.WriteTimeout}
	if err := backup.Save(to); err != nil {
		panic(http.ErrAbortHandler) // half a file must not look like a whole one
	}
	return nil
}

// patientWriter gives each piece of an answer as much time as another answer has as a whole.
type patientWriter struct {
	w       io.Writer
	control *http.ResponseController
	timeout time.Duration
}

func (p *patientWriter) Write(b []byte) (int, error) {
	if err := extend(p.control.SetWriteDeadline, p.timeout); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}

// extend moves a deadline. What has none, as in tests without a network, needs none.
func extend(set func(time.Time) error, by time.Duration) error {
	if err := set(time.Now().Add(by)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("extend the time of a request: %w", err)
	}
	return nil
}

// restore serves POST /v1/cluster/restore. The file is never held as a whole.
func (h *Handler) restore(c echo.Context, call session.Call, p apiv1.RestoreParams) error {
	if !call.Operator {
		if err := h.authenticate(c.Request().Context(), call); err != nil {
			return err
		}
		return session.ErrOperatorOnly()
	}
	if given := c.Request().Header.Get(echo.HeaderContentType); given != fileType {
		return httpx.Unsupported(echo.HeaderContentType, "must be "+fileType)
	}
	options := session.RestoreOptions{Sessions: p.Sessions, Extend: p.Extend, Move: p.Migration, Replace: p.Replace}
	control := http.NewResponseController(c.Response())
	file := &patientReader{c.Request().Body, control, h.ReadTimeout}
	restored, err := h.Service.Restore(c.Request().Context(), call, file, options)
	if late := extend(control.SetWriteDeadline, h.WriteTimeout); late != nil {
		return late
	}
	if err != nil {
		_, _ = io.Copy(io.Discard, file) // a client that still sends would not see the answer
		return err
	}
	return h.respond(c, &call, restored.Meta, apiv1.FromRestored(restored))
}

// patientReader gives each piece of a body as much time as another body has as a whole.
type patientReader struct {
	r       io.Reader
	control *http.ResponseController
	timeout time.Duration
}

func (p *patientReader) Read(b []byte) (int, error) {
	if err := extend(p.control.SetReadDeadline, p.timeout); err != nil {
		return 0, err
	}
	n, err := p.r.Read(b)
	if err != nil {
		// From here on net/http watches the connection, and would take a deadline for its end.
		_ = p.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
