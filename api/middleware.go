package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/forwardauth"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/api/rest"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// unmatchedRoute is the route label of requests that match no route; their paths are client-controlled.
const unmatchedRoute = "unmatched"

const metricsPath = "/metrics"

// Constant header values are shared by all responses; net/http does not modify them.
var (
	valueNoStore = []string{"no-store"}
	valueNoSniff = []string{"nosniff"}
)

// observeRequests is the only middleware and wraps every request, matched or not. It sets the common headers, converts
// errors and panics to problem documents, records metrics and writes the access log.
func (rt *router) observeRequests(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		r := c.Request()
		if rt.mayRevoke(r.Method, c.Path()) {
			ctx, cancel := httpx.WithoutDisconnect(r.Context())
			defer cancel()
			c.SetRequest(r.WithContext(protocol.WithClient(ctx, r.Context())))
		}
		code := rt.serveRequest(c, next)
		rt.paceRejection(r, code)
		return nil
	}
}

// serveRequest returns the code of the request's error, or "".
func (rt *router) serveRequest(c echo.Context, next echo.HandlerFunc) session.Code {
	started := time.Now()
	rt.server.metrics.inFlight.Inc()
	defer rt.server.metrics.inFlight.Dec()

	if !rt.operator {
		rt.server.warnUntrustedProxy(c.Request())
	}
	id := rt.server.requestIDs.reuseOrGenerate(c.Request())
	header := c.Response().Header()
	header[httpx.HeaderRequestID] = []string{id}
	header[echo.HeaderCacheControl] = valueNoStore
	header[echo.HeaderXContentTypeOptions] = valueNoSniff

	if r := c.Request(); r.ContentLength != 0 || r.Header[rest.HeaderSession] != nil {
		// It may call the service several times.
		c.SetRequest(r.WithContext(contract.WithSupersededKeyCache(r.Context())))
	}
	switch r := c.Request(); {
	case isCheck(r.Method, c.Path()):
		inProgress := rt.checks.Add(1)
		defer rt.checks.Add(-1)
		if inProgress > maxUnpacedChecks {
			c.SetRequest(r.WithContext(rt.withTurns(r.Context(), rt.checkTurns, r)))
		}
	case !isProbe(c.Path()):
		ctx, slot := contract.WithRequestSlot(r.Context(), requestKind(r))
		defer slot.Release()
		c.Response().Before(slot.EndEncoding)
		c.SetRequest(r.WithContext(rt.withTurns(ctx, rt.turns, r)))
	}
	var code session.Code
	if err := rt.callWithRecover(c, next); err != nil {
		code = rt.writeError(c, id, rt.explainMissingConsole(c, err))
	}
	if failure, failed := c.Get(failureKey).(session.Code); failed && code == "" {
		code = failure
	}
	rt.logAndCountRequest(c, id, code, time.Since(started))
	return code
}

// requestKind returns the kind of a request's slot. HEAD does the work of GET. A page can embed any number of these,
// which must not hold up its visitor's navigations.
func requestKind(r *http.Request) string {
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return r.Method
	case protocol.IsEmbedded(r.Header):
		return "embedded"
	}
	return http.MethodGet
}

// isCheck reports whether a request only checks a session. Checks are cheap, and one page view can cause many at once.
func isCheck(method, route string) bool {
	return route == forwardauth.Path || (method == http.MethodGet && route == "/v1/session")
}

// isProbe reports whether a route reports the node's health. It is cheap, and a late response would take the node out
// of its load balancer.
func isProbe(route string) bool { return route == rest.PathLivez || route == rest.PathReadyz }

// callWithRecover runs the handler and converts a panic to an error. It re-raises http.ErrAbortHandler, which aborts
// the connection.
func (rt *router) callWithRecover(c echo.Context, next echo.HandlerFunc) (err error) {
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
		forwardauth.SkipRequestBody(c)
		if err := rt.awaitState(c); err != nil {
			return err
		}
		return next(c)
	}
	r := c.Request()
	if r.ContentLength != 0 && r.Body != nil {
		held := rt.bodies.Reserve(c, rt.subnetOf(r))
		defer func() {
			held.Release(r)
			if err != nil && !held.Drained {
				httpx.AbandonBody(c)
			}
		}()
	}
	if err := rt.awaitState(c); err != nil {
		return err
	}
	takesBody := rt.mounted[c.Path()] != nil || rest.TakesBody(r.Method, c.Path())
	if takesBody && r.ContentLength != 0 {
		return next(c) // httpx.ReadBody takes the turn
	}
	if err := httpx.RequireNoBody(r); err != nil {
		return err
	}
	if isCheck(r.Method, c.Path()) { // its turn follows its read index
		return next(c)
	}
	if err := contract.TakeTurn(r.Context()); err != nil {
		return err
	}
	return next(c)
}

// awaitState fails while the node loads a large snapshot. Probes need no state, scrapes have their own limits, and the
// operator's requests are too few to accumulate.
func (rt *router) awaitState(c echo.Context) error {
	if rt.operator || isProbe(c.Path()) || c.Path() == metricsPath {
		return nil
	}
	return rt.server.service.AwaitState(c.Request().Context())
}

// writeError writes a problem document or the protocol's equivalent, and logs the cause of an internal error.
func (rt *router) writeError(c echo.Context, requestID string, err error) session.Code {
	forwarded := c.Path() == forwardauth.Path
	if c.Request().Header[rest.HeaderSession] != nil && rt.mounted[c.Path()] == nil && !forwarded {
		err = rt.rest.ClassifyAuthError(c, err)
	}
	if errors.Is(err, echo.ErrNotFound) {
		err = cmp.Or(rt.server.disabledFeatureError(c.Request().URL.Path), err)
	}
	status, public := httpx.StatusAndPublicError(explainDisconnect(c.Request(), err))
	rt.logInternalError(c, public, err)
	if c.Response().Committed {
		panic(http.ErrAbortHandler) // a truncated response must not look complete
	}
	if status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout {
		rt.paceUnavailable(c.Request(), c.Path())
	}
	switch m := rt.mounted[c.Path()]; {
	case isCanceled(c.Request()) && errors.Is(err, fairqueue.ErrShed):
		err = c.NoContent(status) // saves rendering a page for a client that has left
	case m != nil:
		err = rt.writeProtocolError(c, m, status, public, err)
	case forwarded:
		err = forwardauth.WriteError(c, status, public)
	default:
		err = httpx.WriteProblem(c, requestID, status, public)
	}
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	return public.Code
}

// logInternalError logs the cause of an internal error. Clients see only the request ID.
func (rt *router) logInternalError(c echo.Context, publicErr *session.Error, err error) {
	if publicErr.Code == session.CodeInternal {
		rt.server.config.Logger.LogAttrs(c.Request().Context(), slog.LevelError, "internal error",
			slog.String("request_id", c.Response().Header().Get(httpx.HeaderRequestID)),
			slog.String("route", routeOf(c)), slog.String("cause", httpx.RedactSessionKeys(err.Error())))
	}
}

// logAndCountRequest counts and logs one request. Path and query are not logged: they contain user names and may
// contain a misplaced secret.
func (rt *router) logAndCountRequest(c echo.Context, requestID string, code session.Code, elapsed time.Duration) {
	s := rt.server
	r := c.Request()
	status := c.Response().Status
	route := routeOf(c)
	latency := elapsed
	if began, streamed := c.Get(rest.StreamKey).(time.Time); streamed {
		latency -= time.Since(began) // the time spent streaming the response does not count as latency
	}
	rt.recordRequest(route, r.Method, status, latency)
	var protocolAttrs []slog.Attr
	m := rt.mounted[route]
	if m != nil {
		protocolAttrs = rt.countProtocolOperation(c, m, code)
	}

	level := s.accessLogLevel(route, status, m != nil)
	if !s.config.Logger.Enabled(context.Background(), level) {
		return
	}
	attrs := make([]slog.Attr, 0, 12) // room for all, so that the slice stays on the stack
	attrs = append(attrs,
		slog.String("request_id", requestID),
		slog.String("method", methodLabel(r.Method)),
		slog.String("route", route),
		slog.Int("status", status),
		slog.Float64("duration_ms", float64(elapsed.Microseconds())/1000),
	)
	if address := rt.addresses.ClientAddr(r); address.IsValid() {
		attrs = append(attrs, slog.String("client_ip", address.String()))
	}
	if s.config.Term != nil {
		attrs = append(attrs, slog.Uint64("term", s.config.Term()))
	}
	if code != "" {
		attrs = append(attrs, slog.String("code", string(code)))
	}
	if rt.operator {
		attrs = append(attrs, slog.Bool("operator", true))
	}
	attrs = append(attrs, protocolAttrs...)
	// Unlike Logger.LogAttrs, this does not walk the stack for a source position that the log does not show.
	record := slog.NewRecord(time.Now(), level, "request", 0)
	record.AddAttrs(attrs...)
	_ = s.config.Logger.Handler().Handle(r.Context(), record) // there is nowhere to report a logging error
}

// accessLogLevel returns the log level of a request. Health checks and scrapes are logged at Debug.
func (s *Server) accessLogLevel(route string, status int, isProtocolRoute bool) slog.Level {
	switch {
	case status == http.StatusInternalServerError:
		return slog.LevelError
	case !strings.HasPrefix(route, "/v1/") && route != unmatchedRoute && !isProtocolRoute:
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
	return unmatchedRoute
}
