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
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/session"
)

// metrics of one server. Every label has a bounded set of values: routes and methods of the document, and statuses.
type metrics struct {
	requests   *prometheus.CounterVec
	duration   *prometheus.HistogramVec
	inFlight   prometheus.Gauge
	operations *prometheus.CounterVec // of protocols beside REST
	unbelieved prometheus.Counter     // requests that name a client, from an address that is no trusted proxy's
}

func newMetrics(s *Server) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_http_requests_total", Help: "Requests answered, by route, method and status.",
		}, []string{"route", "method", "status"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "hydrastore_http_request_duration_seconds", Help: "Time from the headers to the answer, by route and method.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"route", "method"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hydrastore_http_requests_in_flight", Help: "Requests being answered now.",
		}),
		operations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_protocol_operations_total", Help: "Operations of protocols beside REST, by what was asked and " +
				"the error's code.",
		}, []string{"protocol", "operation", "result"}),
		unbelieved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_http_untrusted_forwarded_total",
			Help: "Requests whose X-Forwarded-For was ignored, because their sender is not in api.trusted_proxies.",
		}),
	}
	for _, p := range s.config.Protocols {
		for _, operation := range append([]string{protocol.OtherOperation}, p.Operations...) {
			m.operations.WithLabelValues(p.Name, operation, resultOK)
			for _, code := range watchedCodes() {
				m.operations.WithLabelValues(p.Name, operation, string(code))
			}
		}
	}
	ready := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hydrastore_ready", Help: "1 while /readyz answers 200, otherwise 0.",
	}, func() float64 {
		if s.ready(false) != nil {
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
		m.unbelieved,
	)
	for _, c := range collectors {
		if err := s.config.Registerer.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// watchedCodes are those that alarms watch. Their series begin at 0, not with the first failure, which an alarm on a
// counter's growth would miss. Every code of every route would be a thousand series.
func watchedCodes() []session.Code {
	return []session.Code{
		session.CodeUnauthenticated, session.CodeThrottled, session.CodeOverloaded, session.CodeNoQuorum,
		session.CodeOutOfMemory,
		session.CodeUnavailable,
		session.CodeOutcomeUnknown, session.CodeInternal,
	}
}

func connectionMetrics(connections *connlimit.Set) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_http_connections", Help: "Open connections of clients and proxies.",
		}, func() float64 { return float64(connections.Stats().Open) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_http_connections_evicted_total",
			Help: "Connections that waited for their client and were closed, because a limit of connections was reached.",
		}, func() float64 { return float64(connections.Stats().Closed) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_http_connections_rejected_total",
			Help: "New connections that were closed, because a limit was reached and all others were in use.",
		}, func() float64 { return float64(connections.Stats().Refused) }),
	}
}

// series of one route and method, looked up once: finding a series by its labels costs more than counting in it.
type series struct {
	duration prometheus.Observer
	statuses *sync.Map // int → prometheus.Counter, of the statuses that were answered
}

type seriesKey struct{ route, method string }

// allSeries makes the series of the routes of one router.
func (m *metrics) allSeries(routes []*echo.Route) map[seriesKey]series {
	all := make(map[seriesKey]series, len(routes))
	for _, r := range routes {
		// HEAD is rare: its series are made when somebody asks.
		if r.Method == echo.RouteNotFound || r.Method == http.MethodHead {
			continue
		}
		known := series{duration: m.duration.WithLabelValues(r.Path, r.Method), statuses: new(sync.Map)}
		for _, code := range watchedCodes() {
			status, _ := httpx.ProblemOf(&session.Error{Code: code})
			known.statuses.Store(status, m.requests.WithLabelValues(r.Path, r.Method, strconv.Itoa(status)))
		}
		all[seriesKey{r.Path, r.Method}] = known
	}
	return all
}

func (h *router) count(route, method string, status int, took time.Duration) {
	m, method := h.server.metrics, knownMethod(method)
	known, found := h.series[seriesKey{route, method}]
	if !found { // 404 and 405
		m.duration.WithLabelValues(route, method).Observe(took.Seconds())
		m.requests.WithLabelValues(route, method, strconv.Itoa(status)).Inc()
		return
	}
	known.duration.Observe(took.Seconds())
	counter, found := known.statuses.Load(status)
	if !found {
		counter, _ = known.statuses.LoadOrStore(status, m.requests.WithLabelValues(route, method, strconv.Itoa(status)))
	}
	counter.(prometheus.Counter).Inc()
}

// knownMethod keeps a client from making series by inventing methods.
func knownMethod(method string) string {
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
