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
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// protocolRoute is one route of a protocol other than REST.
type protocolRoute struct {
	protocol.Route
	name               string   // protocol name
	perSite            bool     // see protocol.Protocol
	rejectsCrossOrigin bool     // see protocol.Protocol
	operations         []string // operations that have metric series
}

// operationKey is the Echo context key for the protocol operation to log.
const operationKey = "hydrastore.operation"

func validateProtocols(protocols []protocol.Protocol) error {
	var errs []error
	taken := map[string]string{}
	for _, p := range protocols {
		if err := p.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("api: %w", err))
		}
		for _, r := range p.Routes {
			if other, found := taken[r.Path]; found {
				errs = append(errs, fmt.Errorf("api: the path %s is claimed by both %s and %s", r.Path, other, p.Name))
			}
			taken[r.Path] = p.Name
		}
	}
	return errors.Join(errs...)
}

// mountProtocols registers the protocols' routes for all methods, so that a wrong method gets an error in the
// protocol's format.
func (rt *router) mountProtocols(e *echo.Echo, protocols []protocol.Protocol) {
	rt.mounted = map[string]*protocolRoute{}
	for _, p := range protocols {
		for _, r := range p.Routes {
			if slices.Contains(r.Methods, http.MethodGet) && !slices.Contains(r.Methods, http.MethodHead) {
				r.Methods = append(slices.Clone(r.Methods), http.MethodHead)
			}
			m := &protocolRoute{
				Route: r, name: p.Name, perSite: p.PerSite, rejectsCrossOrigin: p.RejectsCrossOrigin, operations: p.Operations,
			}
			handler := func(c echo.Context) error { return rt.serveProtocol(c, m) }
			paths := []string{r.Path}
			if r.Below {
				paths = append(paths, r.Path+"/*")
			}
			for _, path := range paths {
				rt.mounted[path] = m
				e.Match(r.Methods, path, handler)
				e.RouteNotFound(path, handler)
			}
		}
	}
}

// disabledFeatureError returns the error for an unrouted path that belongs to a disabled feature, or nil.
func (s *Server) disabledFeatureError(path string) error {
	for root, remedy := range s.config.DisabledPaths {
		if strings.HasPrefix(path+"/", root+"/") {
			return session.Errorf(session.CodeNotFound, "%s", remedy)
		}
	}
	return nil
}

// serveProtocol passes one request to its protocol.
func (rt *router) serveProtocol(c echo.Context, route *protocolRoute) error {
	r := c.Request()
	if !slices.Contains(route.Methods, r.Method) {
		allowed := strings.Join(route.Methods, ", ")
		c.Response().Header().Set(echo.HeaderAllow, allowed)
		return &httpx.StatusError{Status: http.StatusMethodNotAllowed, Coded: session.Invalid("", "takes %s only", allowed)}
	}
	if route.rejectsCrossOrigin && httpx.IsUnapprovedCrossOrigin(r) {
		return session.Errorf(session.CodeForbidden, "a page of another origin must not send this request")
	}
	if err := httpx.RequireUncompressed(r); err != nil {
		return err
	}
	buffer := rt.bodies.GetBuffer()
	defer rt.bodies.PutBuffer(buffer)
	if err := httpx.ReadBody(r, buffer, rt.server.config.MaxKeylessBodyBytes); err != nil {
		return err
	}
	call := contract.Call{
		Audience: session.Audience(route.name),
		Address:  rt.addresses.ClientAddr(r), UserAgent: contract.TruncateUserAgent(r.UserAgent()),
		Subnets: rt.server.authenticated,
	}
	if route.perSite {
		call.Audience = session.SiteAudience(httpx.SiteHost(r))
	}
	response, err := route.Serve(r.Context(), &protocol.Request{
		Origin: httpx.RequestOrigin(r), Method: r.Method, Query: r.URL.RawQuery, Header: r.Header, Body: *buffer,
		ID:   c.Response().Header().Get(httpx.HeaderRequestID),
		Call: call, Cookie: rt.server.cookies.SessionKey(r), SameOrigin: httpx.IsSameOrigin(r),
		SetupError: rt.server.setupError(r), Redis: rt.rest.RedisEndpoint(r),
		ReserveMemory: func(bytes int) error { return httpx.ReserveMemory(r, bytes) },
	})
	if err != nil {
		return err
	}
	if response.Err != nil {
		rt.recordProtocolFailure(c, response.Err)
	}
	return rt.writeProtocolResponse(c, route, response)
}

// failureKey is the Echo context key for the code of an error that the protocol rendered itself.
const failureKey = "hydrastore.failure"

func (rt *router) recordProtocolFailure(c echo.Context, err error) {
	_, public := httpx.StatusAndPublicError(explainDisconnect(c.Request(), err))
	rt.logInternalError(c, public, err)
	httpx.SetRetryAfter(c, public)
	c.Set(failureKey, public.Code)
}

// writeProtocolError responds with an error in the protocol's format.
func (rt *router) writeProtocolError(
	c echo.Context, m *protocolRoute, status int, public *session.Error, err error,
) error {
	redacted := *public
	redacted.Field = httpx.RedactSessionKeys(redacted.Field)
	redacted.Message = httpx.RedactSessionKeys(redacted.Message)
	redacted.Err = nil
	httpx.SetRetryAfter(c, public)
	return rt.writeProtocolResponse(c, m, m.Fail(protocol.Failure{Err: err, Public: &redacted, Status: status}))
}

func (rt *router) writeProtocolResponse(c echo.Context, route *protocolRoute, r protocol.Response) error {
	operation := protocol.OtherOperation
	if slices.Contains(route.operations, r.Operation) {
		operation = r.Operation
	}
	c.Set(operationKey, operation)
	header := c.Response().Header()
	for name, values := range r.Header {
		header[http.CanonicalHeaderKey(name)] = values
	}
	if route.perSite && r.Cookie != nil && !r.Cookie.Key.IsZero() {
		rt.server.cookies.ExpireCookiesOfOtherUser(header, c.Request(), r.Cookie.User)
	}
	switch {
	case r.Cookie == nil:
	case r.BrowserVerified:
		rt.server.cookies.Set(header, r.Cookie)
	default:
		rt.server.cookies.SetOrClear(header, c.Request(), r.Cookie)
	}
	header.Set(echo.HeaderContentType, r.ContentType)
	return rt.bodies.WriteResponse(c, r.Status, r.Body)
}

// resultOK is the metric label of a successful operation.
const resultOK = "ok"

// countProtocolOperation counts a protocol operation. HTTP status metrics are not enough: most protocols always return
// 200.
func (rt *router) countProtocolOperation(c echo.Context, route *protocolRoute, code session.Code) []slog.Attr {
	operation, _ := c.Get(operationKey).(string)
	if operation == "" {
		operation = protocol.OtherOperation
	}
	result := resultOK
	if code != "" {
		result = string(code)
	}
	rt.server.metrics.operations.WithLabelValues(route.name, operation, result).Inc()
	return []slog.Attr{slog.String("protocol", route.name), slog.String("operation", operation)}
}
