package api

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/api/rest"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/session"
)

// metrics holds one server's metrics. Label values are bounded: the routes and methods of openapi.yaml, and status
// codes.
type metrics struct {
	requests           *prometheus.CounterVec
	duration           *prometheus.HistogramVec
	inFlight           prometheus.Gauge
	operations         *prometheus.CounterVec // of protocols other than REST
	untrustedForwarded prometheus.Counter     // requests with X-Forwarded-For from an untrusted peer
	handshakeFailures  prometheus.Counter
	scraper            *rest.Scraper
}

func newMetrics(s *Server) (*metrics, error) {
	m := &metrics{
		scraper: rest.NewScraper(s.config.Gatherer),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_http_requests_total", Help: "Requests served, by route, method and status.",
		}, []string{"route", "method", "status"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hydrastore_http_request_duration_seconds",
			Help:    "Time from the request headers to the response, by route and method.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"route", "method"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hydrastore_http_requests_in_flight", Help: "Requests in progress.",
		}),
		operations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_protocol_operations_total",
			Help: "Operations of protocols other than REST, by operation and error code.",
		}, []string{"protocol", "operation", "result"}),
		untrustedForwarded: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_http_untrusted_forwarded_total",
			Help: "Requests whose X-Forwarded-For was ignored, because their sender is not in api.trusted_proxies.",
		}),
		handshakeFailures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_http_tls_handshake_failures_total",
			Help: "Failed TLS handshakes on the API and the admin listener.",
		}),
	}
	for _, p := range s.config.Protocols {
		for _, operation := range append([]string{protocol.OtherOperation}, p.Operations...) {
			m.operations.WithLabelValues(p.Name, operation, resultOK)
			for _, code := range errorCodesWatchedByAlerts() {
				m.operations.WithLabelValues(p.Name, operation, string(code))
			}
		}
	}
	ready := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hydrastore_ready", Help: "1 while /readyz returns 200, otherwise 0.",
	}, func() float64 {
		if s.checkReady(false) != nil {
			return 0
		}
		return 1
	})
	collectors := append(
		connectionMetrics(s.connections),
		ready,
		m.requests,
		m.duration,
		m.inFlight,
		m.operations,
		m.untrustedForwarded,
		m.handshakeFailures,
	)
	for _, c := range collectors {
		if err := s.config.Registerer.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// errorCodesWatchedByAlerts returns the error codes that alerts watch. Their series start at 0, because an alert on a
// counter's increase would miss the first failure otherwise. Initializing all codes would create a thousand series.
func errorCodesWatchedByAlerts() []session.Code {
	return []session.Code{
		session.CodeUnauthenticated, session.CodeThrottled, session.CodeOverloaded, session.CodeNoQuorum,
		session.CodeOutOfMemory,
		session.CodeUnavailable,
		session.CodeOutcomeUnknown, session.CodeInternal,
	}
}

func connectionMetrics(connections *connlimit.Limiter) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_http_connections", Help: "Open connections of clients and proxies.",
		}, func() float64 { return float64(connections.Stats().Open) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_http_max_connections",
			Help: "Current limit of HTTP connections, which falls as data and Redis connections fill the node.",
		}, func() float64 { return float64(connections.Total()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_http_connections_evicted_total",
			Help: "Connections evicted because a connection limit was reached.",
		}, func() float64 { return float64(connections.Stats().Evicted) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_http_connections_rejected_total",
			Help: "New connections rejected at a limit with all others in use, or for their subnet's abandoned requests.",
		}, func() float64 { return float64(connections.Stats().Rejected) }),
	}
}

// routeMetrics caches the metrics of one route and method: a lookup by labels costs more than an increment.
type routeMetrics struct {
	duration prometheus.Observer
	statuses *sync.Map // status (int) → prometheus.Counter
}

type routeKey struct{ route, method string }

// newRouteMetrics creates the series for one router's routes.
func (m *metrics) newRouteMetrics(routes []*echo.Route) map[routeKey]routeMetrics {
	all := make(map[routeKey]routeMetrics, len(routes))
	for _, r := range routes {
		// HEAD is rare, so its series are created on demand.
		if r.Method == echo.RouteNotFound || r.Method == http.MethodHead {
			continue
		}
		known := routeMetrics{duration: m.duration.WithLabelValues(r.Path, r.Method), statuses: new(sync.Map)}
		for _, code := range errorCodesWatchedByAlerts() {
			status, _ := httpx.StatusAndPublicError(&session.Error{Code: code})
			known.statuses.Store(status, m.requests.WithLabelValues(r.Path, r.Method, strconv.Itoa(status)))
		}
		all[routeKey{r.Path, r.Method}] = known
	}
	return all
}

func (rt *router) recordRequest(route, method string, status int, elapsed time.Duration) {
	m, method := rt.server.metrics, methodLabel(method)
	known, found := rt.series[routeKey{route, method}]
	if !found { // 404 and 405
		m.duration.WithLabelValues(route, method).Observe(elapsed.Seconds())
		m.requests.WithLabelValues(route, method, strconv.Itoa(status)).Inc()
		return
	}
	known.duration.Observe(elapsed.Seconds())
	counter, found := known.statuses.Load(status)
	if !found {
		counter, _ = known.statuses.LoadOrStore(status, m.requests.WithLabelValues(route, method, strconv.Itoa(status)))
	}
	counter.(prometheus.Counter).Inc()
}

// methodLabel maps unknown methods to "other", so that clients cannot create series.
func methodLabel(method string) string {
	switch method {
	case http.MethodGet,
		http.MethodPost,
		http.MethodDelete,
		http.MethodPatch,
		http.MethodPut,
		http.MethodHead,
		http.MethodOptions:
		return method
	}
	return "other"
}
