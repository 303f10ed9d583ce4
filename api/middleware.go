package api

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/forwardauth"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/rest"
	"github.com/hydrastore/hydrastore/internal/requestlog"
	"github.com/hydrastore/hydrastore/session"
)

// unmatched is the route of requests that no route takes: their paths are the client's invention.
const unmatched = "unmatched"

// Constant header values are shared by all responses; net/http does not modify them.
var (
	valueNoStore = []string{"no-store"}
	valueNoSniff = []string{"nosniff"}
)

// observe surrounds every request, matched or not: the headers that all answers have, errors and panics as problem
// documents, metrics, and one line in the log. It is the only middleware.
func (h *router) observe(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		started := time.Now()
		h.server.metrics.inFlight.Inc()
		defer h.server.metrics.inFlight.Dec()

		if !h.operator {
			h.server.notice(c.Request())
		}
		id := h.server.requestIDs.of(c.Request())
		header := c.Response().Header()
		header[httpx.HeaderRequestID] = []string{id}
		header[echo.HeaderCacheControl] = valueNoStore
		header[echo.HeaderXContentTypeOptions] = valueNoSniff

		if r := c.Request(); r.ContentLength != 0 || r.Header[rest.HeaderSession] != nil {
			// It may call the service several times.
			c.SetRequest(r.WithContext(session.WithArrival(r.Context())))
		}
		var code session.Code
		if err := h.guarded(c, next); err != nil {
			code = h.answerError(c, id, err)
		}
		h.finished(c, id, code, time.Since(started))
		return nil
	}
}

// guarded makes a panic an error. http.ErrAbortHandler goes on: it asks for a broken connection.
func (h *router) guarded(c echo.Context, next echo.HandlerFunc) (err error) {
	defer func() {
		switch cause := recover(); cause {
		case nil:
		case http.ErrAbortHandler:
			panic(cause)
		default:
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	if c.Path() == forwardauth.Path {
		forwardauth.SkipBody(c)
		return next(c)
	}
	if r := c.Request(); r.ContentLength != 0 && r.Body != nil {
		held := h.bodies.Hold(c)
		defer func() {
			held.End(r)
			if err != nil && !held.Drained && r.ProtoMajor == 1 {
				// Without this net/http would wait for the rest of the body before it answers.
				c.Response().Header().Set(echo.HeaderConnection, "close")
			}
		}()
	}
	if h.mounted[c.Path()] == nil && !rest.TakesBody(c.Request().Method, c.Path()) {
		if err := httpx.RejectBody(c.Request()); err != nil {
			return err
		}
	}
	return next(c)
}

// answerError writes the problem document, or what a protocol has in its place, and for a defect the cause into the
// log.
func (h *router) answerError(c echo.Context, id string, err error) session.Code {
	forwarded := c.Path() == forwardauth.Path
	if c.Request().Header[rest.HeaderSession] != nil && h.mounted[c.Path()] == nil && !forwarded {
		err = h.rest.AttributeAuthError(c, err)
	}
	status, shown := httpx.ProblemOf(err)
	h.logDefect(c, shown, err)
	if c.Response().Committed {
		panic(http.ErrAbortHandler) // half an answer must not look like a whole one
	}
	switch m := h.mounted[c.Path()]; {
	case m != nil:
		err = h.failSpoken(c, m, status, shown, err)
	case forwarded:
		err = forwardauth.WriteError(c, status, shown)
	default:
		err = httpx.WriteProblem(c, id, status, shown)
	}
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	return shown.Code
}

// logDefect writes the cause of an internal error into the log: clients see the request's id alone.
func (h *router) logDefect(c echo.Context, shown *session.Error, err error) {
	if shown.Code == session.CodeInternal {
		h.server.config.Logger.LogAttrs(c.Request().Context(), slog.LevelError, "internal error",
			slog.String("request_id", c.Response().Header().Get(httpx.HeaderRequestID)),
			slog.String("route", routeOf(c)), slog.String("cause", httpx.Redact(err.Error())))
	}
}

// finished counts and logs one request. Neither path nor query is logged: they name users, and could hold a secret that
// somebody put there by mistake.
func (h *router) finished(c echo.Context, id string, code session.Code, took time.Duration) {
	s, r, status := h.server, c.Request(), c.Response().Status
	route := routeOf(c)
	answered := took
	if began, streamed := c.Get(rest.StreamKey).(time.Time); streamed {
		answered -= time.Since(began) // how long the client stays is no figure of this node
	}
	h.count(route, r.Method, status, answered)
	var spoken []slog.Attr
	m := h.mounted[route]
	if m != nil {
		if told, failed := c.Get(failureKey).(session.Code); failed && code == "" {
			code = told
		}
		spoken = h.countSpoken(c, m, code)
	}

	level := s.accessLevel(route, status, m != nil)
	if !s.config.Logger.Enabled(context.Background(), level) {
		return
	}
	line := requestlog.Line{
		ID: id, Method: knownMethod(r.Method), Route: route, Status: status, Took: took, Address: h.addresses.Client(r),
		Term: s.config.Term, Code: string(code),
	}
	if s.requestLog != nil && level == slog.LevelInfo && m == nil && !h.operator {
		s.requestLog.Write(line)
		return
	}
	attrs := line.Attrs()
	if h.operator {
		attrs = append(attrs, slog.Bool("operator", true))
	}
	attrs = append(attrs, spoken...)
	s.config.Logger.LogAttrs(r.Context(), level, requestlog.Message, attrs...)
}

// accessLevel keeps what load balancers and scrapers ask all the time out of the usual log.
func (s *Server) accessLevel(route string, status int, ofProtocol bool) slog.Level {
	switch {
	case status == http.StatusInternalServerError:
		return slog.LevelError
	case !strings.HasPrefix(route, "/v1/") && route != unmatched && !ofProtocol:
		return slog.LevelDebug
	case status > http.StatusInternalServerError:
		return slog.LevelWarn
	}
	return s.config.AccessLevel
}

func routeOf(c echo.Context) string {
	if route := c.Path(); route != "" && c.Handler() != nil {
		return route
	}
	return unmatched
}
