package authn

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// metrics count password checks. docs/monitoring.md documents them.
type metrics struct {
	metric.Set

	attempts        *prometheus.CounterVec
	authentications *prometheus.CounterVec
}

func newMetrics(external []auth.Authenticator) *metrics {
	m := &metrics{}
	m.attempts = m.CounterVec("password_attempts_total", "Password attempts at this node by outcome: success, invalid, "+
		"throttled (not checked), failed (overload or no majority).", "outcome")
	metric.InitSeries(m.attempts, "success", "invalid", "throttled", "failed")
	m.authentications = m.CounterVec("authentications_total",
		"Passwords checked by each authenticator, by outcome: accepted, rejected, unavailable.", "authenticator", "outcome")
	for _, name := range auth.AuthenticatorNames(external) {
		for _, o := range []auth.AuthenticatorOutcome{auth.OutcomeAccepted, auth.OutcomeRejected, auth.OutcomeUnavailable} {
			m.authentications.WithLabelValues(name, string(o))
		}
	}
	return m
}

func (m *metrics) countAttempt(err error) {
	outcome := "failed"
	switch session.CodeOf(err) {
	case "":
		outcome = "success"
	case session.CodeUnauthenticated:
		outcome = "invalid"
	case session.CodeThrottled:
		outcome = "throttled"
	}
	m.attempts.WithLabelValues(outcome).Inc()
}

// Collectors returns the metrics of password checks.
func (pw *Passwords) Collectors() []prometheus.Collector {
	queued := metric.CollectorFunc(func(out metric.SampleWriter) {
		out.Gauge("password_attempts_queued", "Password checks queued at this node.",
			float64(pw.localChecks.WaiterCount()+pw.remoteChecks.WaiterCount()))
	})
	return slices.Concat(pw.metrics.Set, metric.Set{queued})
}
