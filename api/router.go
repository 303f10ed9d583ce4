package api

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/forwardauth"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/api/rest"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/session"
)

// listenerKind names one of a node's HTTP listeners.
type listenerKind uint8

const (
	publicListener listenerKind = iota
	adminListener
	operatorSocket
)

// router serves one listener.
type router struct {
	server    *Server
	operator  bool // behind the operator socket
	addresses httpx.AddressResolver
	bodies    httpx.BodyMemoryBudget
	rest      *rest.Handler
	series    map[routeKey]routeMetrics // metrics of this router's routes; immutable after newRouter
	mounted   map[string]*protocolRoute // by path; immutable after newRouter

	rejections   fairqueue.RejectionPacer // of direct clients without a key
	turns        *requestTurns            // of requests other than checks and probes
	checkTurns   *requestTurns
	failureTurns *requestTurns // separate, so that no request waits behind the error responses of others
	checks       atomic.Int64  // in progress
	shedLog      loglimit.Limiter
}

func newRouter(s *Server, kind listenerKind) *echo.Echo {
	c, forOperatorSocket := &s.config, kind == operatorSocket
	h := &router{
		server: s, operator: forOperatorSocket, addresses: s.addresses, bodies: httpx.BodyMemoryBudget{Limit: c.MaxHeldBytes},
		turns:        newRequestTurns(s.authenticated, fairqueue.TurnsConfig{PerSlice: requestsPerSlice}),
		checkTurns:   newRequestTurns(s.authenticated, fairqueue.TurnsConfig{PerSlice: checksPerSlice, AdmitsAll: true}),
		failureTurns: newRequestTurns(s.authenticated, fairqueue.TurnsConfig{PerSlice: requestsPerSlice, AdmitsAll: true}),
	}
	h.addresses.Unix = forOperatorSocket
	forward := &forwardauth.Handler{
		Service: s.service, Addresses: h.addresses, Cookies: s.cookies, LoginPage: c.LoginPage,
		ForbiddenPage: c.ForbiddenPage, AllowsSite: c.AllowsSite, SiteKeys: c.SiteKeys, Subnets: s.authenticated,
	}
	h.rest = &rest.Handler{
		Service: s.service, Operator: forOperatorSocket, Addresses: h.addresses, Cookies: s.cookies, Budget: &h.bodies,
		NoAdminScopes: c.AdminListener && kind == publicListener,
		MaxBodyBytes:  c.MaxBodyBytes, MaxKeylessBodyBytes: c.MaxKeylessBodyBytes,
		ReadTimeout: c.ReadTimeout, WriteTimeout: c.WriteTimeout,
		RedisPort: c.RedisPort, RedisTLS: c.RedisTLS, OperatorHost: c.OperatorHost,
		Stopping: s.stopping, Ready: s.checkReady, ForwardAuth: forward.Serve,
		Document: document, DocumentSlots: fairqueue.NewSemaphore(2, "downloads"),
		EventSlots: s.eventSlots, Subnets: s.authenticated,
	}
	if !c.AdminListener || kind != publicListener {
		h.rest.Metrics = s.metrics.scraper
	}
	e := echo.New()
	e.HideBanner, e.HidePort = true, true
	e.Logger.SetOutput(io.Discard) // all logging goes through slog
	e.IPExtractor = s.addresses.ExtractIP
	e.SchemeExtractor = echo.ExtractSchemeDirect()
	e.HTTPErrorHandler = func(error, echo.Context) {} // observe has already responded
	e.Use(h.observeRequests)
	h.rest.Register(e)
	if forOperatorSocket {
		h.rest.MaxBodyBytes = c.MaxOperatorBodyBytes
	} else {
		h.mountProtocols(e, slices.DeleteFunc(slices.Clone(c.Protocols), func(p protocol.Protocol) bool {
			return c.AdminListener && (p.Name == protocol.ConsoleName) != (kind == adminListener)
		}))
	}
	h.rest.Index = h.serviceIndex()
	h.series = s.metrics.newRouteMetrics(e.Routes())
	return e
}

// serviceIndex describes the listener, or returns nil if it serves the console.
func (rt *router) serviceIndex() *apiv1.ServiceIndex {
	if rt.mounted[protocol.ConsolePath] != nil {
		return nil
	}
	index := &apiv1.ServiceIndex{
		Service: "Hydrastore", Paths: []string{"/openapi.yaml", rest.PathLivez, rest.PathReadyz},
		Protocols: []string{"rest"}, Console: "disabled; set api.console to enable it",
	}
	if rt.rest.Metrics != nil {
		index.Paths = append(index.Paths, metricsPath)
	}
	for _, route := range rt.mounted {
		index.Protocols = append(index.Protocols, route.name)
	}
	slices.Sort(index.Protocols)
	index.Protocols = slices.Compact(index.Protocols)
	c := &rt.server.config
	switch {
	case !slices.ContainsFunc(c.Protocols, func(p protocol.Protocol) bool { return p.Name == protocol.ConsoleName }):
	case c.AdminListener:
		index.Console = "served only at api.admin_listen"
	default:
		index.Console = "served only at api.listen"
	}
	return index
}

// explainMissingConsole replaces the router's 404 for the console's path with one that names the setting.
func (rt *router) explainMissingConsole(c echo.Context, err error) error {
	if errors.Is(err, echo.ErrNotFound) && rt.rest.Index != nil && c.Request().URL.Path == protocol.ConsolePath {
		return session.Errorf(session.CodeNotFound, "the console is %s", rt.rest.Index.Console)
	}
	return err
}

// routeOptionsProbesToReadyz routes `OPTIONS /` and `OPTIONS *` to /readyz: load balancers send them when no path is configured.
// net/http would return 200 for the latter regardless of the node's state.
func routeOptionsProbesToReadyz(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodOptions && (r.URL.Path == "/" || r.URL.Path == "*") {
			r.URL.Path = rest.PathReadyz
		}
		next.ServeHTTP(w, r)
	})
}
