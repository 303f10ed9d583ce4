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
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// backupType is the media type of backups.
const backupType = "application/octet-stream"

// backup serves GET /v1/cluster/backup. It has no overall timeout, but each write has the timeout of a normal response.
func (h *Handler) backup(c echo.Context, call contract.Call) error {
	backup, err := h.Service.Backup(c.Request().Context(), call)
	if err != nil {
		return err
	}
	defer backup.Release()
	httpx.AllowLongRequest(c.Request())
	c.Response().Header().Set(echo.HeaderContentType, backupType)
	if c.Request().Method == http.MethodHead {
		c.Response().WriteHeader(http.StatusOK)
		return nil
	}
	to := &deadlineWriter{c.Response(), http.NewResponseController(c.Response()), h.WriteTimeout}
	if err := backup.WriteBackup(to); err != nil {
		panic(http.ErrAbortHandler) // a truncated file must not look complete
	}
	return nil
}

// deadlineWriter extends the write deadline before each write.
type deadlineWriter struct {
	w       io.Writer
	control *http.ResponseController
	timeout time.Duration
}

func (w *deadlineWriter) Write(b []byte) (int, error) {
	if err := extendIODeadline(w.control.SetWriteDeadline, w.timeout); err != nil {
		return 0, err
	}
	return w.w.Write(b)
}

// extendIODeadline moves a deadline to now plus by. It ignores writers without deadlines, such as those in tests.
func extendIODeadline(set func(time.Time) error, by time.Duration) error {
	if err := set(time.Now().Add(by)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("extend request deadline: %w", err)
	}
	return nil
}

// restore serves POST /v1/cluster/restore. The file is never held as a whole.
func (h *Handler) restore(c echo.Context, call contract.Call, p apiv1.RestoreParams) error {
	if !call.Operator {
		if err := h.authenticate(c.Request().Context(), call); err != nil {
			return err
		}
		return contract.ErrOperatorOnly()
	}
	if given := c.Request().Header.Get(echo.HeaderContentType); given != backupType {
		return httpx.UnsupportedMediaType(echo.HeaderContentType, "must be "+backupType)
	}
	options := session.RestoreOptions{Sessions: p.Sessions, Extend: p.Extend, Migration: p.Migration, Replace: p.Replace}
	control := http.NewResponseController(c.Response())
	file := &deadlineReader{c.Request().Body, control, h.ReadTimeout}
	restored, err := h.Service.Restore(c.Request().Context(), call, file, options)
	if late := extendIODeadline(control.SetWriteDeadline, h.WriteTimeout); late != nil {
		return late
	}
	if err != nil {
		_, _ = io.Copy(io.Discard, file) // a client that is still sending would miss the response
		return err
	}
	return h.writeOK(c, &call, restored.ResponseMeta, apiv1.FromRestoreResult(restored))
}

// deadlineReader extends the read deadline before each read.
type deadlineReader struct {
	r       io.Reader
	control *http.ResponseController
	timeout time.Duration
}

func (r *deadlineReader) Read(b []byte) (int, error) {
	if err := extendIODeadline(r.control.SetReadDeadline, r.timeout); err != nil {
		return 0, err
	}
	n, err := r.r.Read(b)
	if err != nil {
		// From here on net/http watches the connection and would treat a timeout as a disconnect.
		_ = r.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
