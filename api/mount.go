package api

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// mounted is one route of a protocol beside REST.
type mounted struct {
	protocol.Route
	name       string   // of the protocol
	operations []string // that have series
}

// spokenKey is where a request's operation waits for the log line.
const spokenKey = "hydrastore.operation"

func validateProtocols(protocols []protocol.Protocol) error {
	var errs []error
	taken := map[string]string{}
	for _, p := range protocols {
		if err := p.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("api: %w", err))
		}
		for _, r := range p.Routes {
			if other, found := taken[r.Path]; found {
				errs = append(errs, fmt.Errorf("api: the path %s is asked for by %s and by %s", r.Path, other, p.Name))
			}
			taken[r.Path] = p.Name
		}
	}
	return errors.Join(errs...)
}

// mount puts the protocols' routes on a router, in every method: whoever comes with a wrong one is told in the
// protocol's words.
func (h *router) mount(e *echo.Echo, protocols []protocol.Protocol) {
	h.mounted = map[string]*mounted{}
	for _, p := range protocols {
		for _, r := range p.Routes {
			if slices.Contains(r.Methods, http.MethodGet) && !slices.Contains(r.Methods, http.MethodHead) {
				r.Methods = append(slices.Clone(r.Methods), http.MethodHead)
			}
			m := &mounted{Route: r, name: p.Name, operations: p.Operations}
			speak := func(c echo.Context) error { return h.speak(c, m) }
			paths := []string{r.Path}
			if r.Below {
				paths = append(paths, r.Path+"/*")
			}
			for _, path := range paths {
				h.mounted[path] = m
				e.Match(r.Methods, path, speak)
				e.RouteNotFound(path, speak)
			}
		}
	}
}

// speak hands one request to its protocol.
func (h *router) speak(c echo.Context, m *mounted) error {
	r := c.Request()
	if !slices.Contains(m.Methods, r.Method) {
		allowed := strings.Join(m.Methods, ", ")
		c.Response().Header().Set(echo.HeaderAllow, allowed)
		return &httpx.StatusError{Status: http.StatusMethodNotAllowed, Coded: session.Invalid("", "takes %s only", allowed)}
	}
	if err := httpx.RequireUncompressed(r); err != nil {
		return err
	}
	buffer := h.bodies.Buffer()
	defer h.bodies.Recycle(buffer)
	if err := httpx.ReadAll(r, buffer, h.server.config.MaxKeylessBodyBytes); err != nil {
		return err
	}
	response, err := m.Serve(r.Context(), &protocol.Request{
		Method: r.Method, Query: r.URL.RawQuery, Header: r.Header, Body: *buffer,
		ID:     c.Response().Header().Get(httpx.HeaderRequestID),
		Call:   session.Call{Address: h.addresses.Client(r), UserAgent: session.CutUserAgent(r.UserAgent())},
		Cookie: h.server.cookies.Key(r), SameOrigin: httpx.SameOrigin(r),
	})
	if err != nil {
		return err
	}
	if response.Err != nil {
		h.noteFailure(c, response.Err)
	}
	return h.writeSpoken(c, m, response)
}

// failureKey is where the code of a failure waits that a protocol has told itself.
const failureKey = "hydrastore.failure"

func (h *router) noteFailure(c echo.Context, err error) {
	_, shown := httpx.ProblemOf(err)
	h.logDefect(c, shown, err)
	httpx.SetRetryAfter(c, shown)
	c.Set(failureKey, shown.Code)
}

// fail answers an error in the protocol's own form.
func (h *router) failSpoken(c echo.Context, m *mounted, status int, shown *session.Error, err error) error {
	told := *shown
	told.Field, told.Message, told.Err = httpx.Redact(told.Field), httpx.Redact(told.Message), nil
	httpx.SetRetryAfter(c, shown)
	return h.writeSpoken(c, m, m.Fail(protocol.Failure{Err: err, Shown: &told, Status: status}))
}

func (h *router) writeSpoken(c echo.Context, m *mounted, r protocol.Response) error {
	operation := protocol.OtherOperation
	if slices.Contains(m.operations, r.Operation) {
		operation = r.Operation
	}
	c.Set(spokenKey, operation)
	header := c.Response().Header()
	if r.Cookie != nil {
		h.server.cookies.Set(header, c.Request(), r.Cookie)
	}
	for name, values := range r.Header {
		header[http.CanonicalHeaderKey(name)] = values
	}
	header.Set(echo.HeaderContentType, r.ContentType)
	return h.bodies.Send(c, r.Status, r.Body)
}

// resultOK is what metrics call an operation without an error.
const resultOK = "ok"

// countSpoken counts a protocol's operations: their HTTP statuses tell little, most protocols answer 200 whatever
// happens.
func (h *router) countSpoken(c echo.Context, m *mounted, code session.Code) []slog.Attr {
	operation, _ := c.Get(spokenKey).(string)
	if operation == "" {
		operation = protocol.OtherOperation
	}
	result := resultOK
	if code != "" {
		result = string(code)
	}
	h.server.metrics.operations.WithLabelValues(m.name, operation, result).Inc()
	return []slog.Attr{slog.String("protocol", m.name), slog.String("operation", operation)}
}
