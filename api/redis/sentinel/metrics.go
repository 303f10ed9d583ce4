package sentinel

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// metrics holds one server's metrics.
type metrics struct {
	reachablePeers    prometheus.Gauge
	switches          prometheus.Counter
	authFailures      prometheus.Counter
	handshakeFailures prometheus.Counter
}

func newMetrics(r prometheus.Registerer, connections *connlimit.Limiter) (*metrics, error) {
	m := &metrics{
		reachablePeers: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hydrastore_sentinel_reachable_peers", Help: "Other nodes whose Sentinel port replies to this node.",
		}),
		switches: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_sentinel_switches_total", Help: "Lost peers for which this node published +switch-master.",
		}),
		authFailures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_sentinel_auth_failures_total", Help: "Sentinel passwords that were not an application's key.",
		}),
		handshakeFailures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hydrastore_sentinel_tls_handshake_failures_total", Help: "Failed TLS handshakes on the Sentinel port.",
		}),
	}
	for _, c := range []prometheus.Collector{
		m.reachablePeers, m.switches, m.authFailures, m.handshakeFailures,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_sentinel_connections", Help: "Open connections of the Sentinel port.",
		}, func() float64 { return float64(connections.Stats().Open) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_sentinel_connections_rejected_total",
			Help: "Sentinel connections that were evicted or rejected at a connection limit.",
		}, func() float64 { s := connections.Stats(); return float64(s.Rejected + s.Evicted) }),
	} {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
