package redis

import "github.com/prometheus/client_golang/prometheus"

// The values of the label quota.
const (
	quotaConnections = "connections"
	quotaBuffers     = "buffers"
	quotaReplies     = "replies"
)

// metrics holds one server's metrics. Only the names of applications and of supported commands appear as labels.
type metrics struct {
	commands     *prometheus.CounterVec
	duration     prometheus.Histogram
	unknown      prometheus.Counter
	authFailures prometheus.Counter

	handshakeFailures prometheus.Counter
	closedSubscribers *prometheus.CounterVec
	quotaExceeded     *prometheus.CounterVec
}

func newMetrics(s *Server) (*metrics, error) {
	m := &metrics{
		commands: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_redis_commands_total", Help: "Commands of the Redis protocol, by name and result (ok or error).",
		}, []string{"command", "result"}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "hydrastore_redis_batch_duration_seconds",
			Help: "Time from the arrival of commands to their replies; a pipeline counts once.",
			Buckets: []float64{
				.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10,
			},
		}),
		unknown: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_redis_unknown_commands_total", Help: "Commands that are unknown or not supported.",
		}),
		authFailures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_redis_auth_failures_total", Help: "AUTH and HELLO commands with an invalid application key.",
		}),
		handshakeFailures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_redis_tls_handshake_failures_total", Help: "Failed TLS handshakes on the Redis port.",
		}),
		closedSubscribers: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_redis_subscribers_closed_total",
			Help: "Subscribers that were disconnected, by reason: overflow, fragmentation, gap (snapshot or restore), " +
				"no_quorum, revoked.",
		}, []string{"reason"}),
		quotaExceeded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hydrastore_redis_quota_exceeded_total",
			Help: "Connections closed or commands rejected at an application's share, by quota: connections, buffers, replies.",
		}, []string{"application", "quota"}),
	}
	for _, result := range []string{"ok", "error"} { // other commands get their series when they are first used
		m.commands.WithLabelValues("get", result)
	}
	for _, reason := range []string{closedOverflow, closedFragmentation, closedGap, closedNoQuorum, closedRevoked} {
		m.closedSubscribers.WithLabelValues(reason)
	}
	for _, c := range []prometheus.Collector{
		m.commands, m.duration, m.unknown, m.authFailures, m.handshakeFailures, m.closedSubscribers,
		m.quotaExceeded, newApplicationCollector(s),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_redis_buffer_bytes",
			Help: "Memory that connections hold for commands, transactions, subscriptions and unsent replies.",
		}, func() float64 { return float64(s.budget.usedBytes()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_redis_connections", Help: "Open connections of the Redis protocol.",
		}, func() float64 { return float64(s.connections.Stats().Open) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_redis_connections_rejected_total",
			Help: "Connections that were closed at a limit of connections, or because their client left during a long wait.",
		}, func() float64 {
			stats := s.connections.Stats()
			return float64(stats.Rejected + stats.Evicted)
		}),
	} {
		if err := s.config.Registerer.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
