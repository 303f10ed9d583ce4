package service

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// metrics are the node's figures for operators. docs/metrics.md explains each.
type metrics struct {
	logins            *prometheus.CounterVec
	expired           *prometheus.CounterVec
	passwords         *prometheus.CounterVec
	addressMismatches *prometheus.CounterVec
	authenticated     *prometheus.CounterVec
	refusedKeys       prometheus.Counter
	backupPause       prometheus.Histogram
}

// newMetrics makes all series of the counters at once. A counter that appears with its first event already stands at 1:
// an alarm on its growth would miss that event.
func newMetrics(outside []auth.Authenticator) *metrics {
	m := &metrics{
		logins: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "hydrastore", Name: "logins_total",
			Help: "Log-ins at this node by outcome: success, rejected (the caller's fault), failed (the cluster's)."},
			[]string{"outcome"}),
		expired: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "hydrastore", Name: "sessions_ended_total",
			Help: "Ended sessions by cause, as in the audit trail. Every node counts those of the whole cluster."},
			[]string{"cause"}),
		passwords: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "hydrastore", Name: "password_attempts_total",
			Help: "Passwords tried at this node by outcome: success, invalid, throttled (not looked at), failed (overload or " +
				"no majority)."}, []string{"outcome"}),
		addressMismatches: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "hydrastore", Name: "address_mismatches_total",
			Help: "Session keys presented at another address than that of their log-in, by what their policy says of that: " +
				"log, strict (refused)."}, []string{"bind_address"}),
		authenticated: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "hydrastore", Name: "authentications_total",
			Help: "Passwords judged by each authenticator, by outcome: accepted, rejected, unavailable."},
			[]string{"authenticator", "outcome"}),
		refusedKeys: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "hydrastore", Name: "device_bound_keys_rejected_total",
			Help: "Keys of device-bound sessions that were presented at this node after their time: somebody may have copied " +
				"a cookie."}),
		backupPause: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "hydrastore", Name: "backup_pause_seconds",
			Help:    "How long writes waited at this node while the moment of a backup was fixed.",
			Buckets: prometheus.ExponentialBuckets(0.00005, 2, 18)}),
	}
	begin(m.logins, outcomeMade, outcomeRefused, outcomeFailed)
	begin(m.passwords, "success", "invalid", "throttled", "failed")
	begin(m.addressMismatches, string(session.BindLog), string(session.BindStrict))
	for _, cause := range fsm.Causes() {
		begin(m.expired, cause.String())
	}
	for _, name := range auth.Names(outside) {
		for _, o := range []auth.Outcome{auth.OutcomeAccepted, auth.OutcomeRefused, auth.OutcomeUnavailable} {
			m.authenticated.WithLabelValues(name, string(o))
		}
	}
	return m
}

// begin lets the series of a counter with one label stand at 0.
func begin(c *prometheus.CounterVec, values ...string) {
	for _, v := range values {
		c.WithLabelValues(v)
	}
}

// Outcomes of a log-in.
const (
	outcomeMade    = "success"
	outcomeRefused = "rejected"
	outcomeFailed  = "failed"
)

func (m *metrics) loggedIn(err error) {
	outcome := outcomeRefused
	switch session.CodeOf(err) {
	case "":
		outcome = outcomeMade
	case session.CodeNoQuorum,
		session.CodeUnavailable,
		session.CodeOverloaded,
		session.CodeOutOfMemory,
		session.CodeOutcomeUnknown,
		session.CodeTooStale,
		session.CodeIndexTimeout,
		session.CodeInternal:
		outcome = outcomeFailed
	}
	m.logins.WithLabelValues(outcome).Inc()
}

func (m *metrics) ended(cause string) { m.expired.WithLabelValues(cause).Inc() }

func (m *metrics) passwordTried(err error) {
	outcome := "failed"
	switch session.CodeOf(err) {
	case "":
		outcome = "success"
	case session.CodeUnauthenticated:
		outcome = "invalid"
	case session.CodeThrottled:
		outcome = "throttled"
	}
	m.passwords.WithLabelValues(outcome).Inc()
}

// Collectors are the service's metrics, and gauges that read its state and the machine's when they are asked for.
func (s *Service) Collectors() []prometheus.Collector {
	m := s.metrics
	all := []prometheus.Collector{
		m.logins, m.expired, m.passwords, m.addressMismatches, m.authenticated, m.refusedKeys, m.backupPause,
		s.core.Collector(), newMemoryCollector(s.fsm),
	}
	gauge := func(name, help string, value func() float64) {
		all = append(
			all,
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "hydrastore", Name: name, Help: help}, value),
		)
	}
	gauge(
		"sessions",
		"Sessions; those due but not ended yet are among them. Those that another node alone serves are not.",
		func() float64 { return float64(s.fsm.Stats().Sessions) },
	)
	gauge(
		"session_limit_used",
		"Greatest share in use of a limit that refuses log-ins when it is full: the cluster's, or a policy's max_sessions.",
		s.fsm.LimitUsed,
	)
	gauge("users", "User accounts.", func() float64 { return float64(s.fsm.Stats().Users) })
	gauge(
		"idempotency_records",
		"Remembered Idempotency-Keys.",
		func() float64 { return float64(s.fsm.Stats().IdempotencyRecords) },
	)
	gauge(
		"used_challenges",
		"Challenges of log-ins that are remembered as used; at most 100,000, beyond which log-ins by challenge fail.",
		func() float64 { return float64(s.fsm.Stats().UsedChallenges) },
	)
	gauge(
		"password_attempt_counters",
		"Counters of the login throttle; at most 100,000.",
		func() float64 { return float64(s.fsm.Stats().AttemptCounters) },
	)
	gauge(
		"password_attempts_queued",
		"Password checks that wait for their turn at this node.",
		func() float64 { return float64(s.checks.Waiting() + s.remote.Waiting()) },
	)
	gauge(
		"attribute_bytes",
		"Memory of names, user agents, password hashes and attributes.",
		func() float64 { return float64(s.fsm.Stats().BlobBytes) },
	)
	gauge(
		"local_attribute_bytes",
		"Memory of attributes under policies that leave them to nodes.",
		func() float64 { return float64(s.Held().LocalAttributeBytes) },
	)
	gauge("event_subscribers", "Open streams of events at this node.", func() float64 {
		return float64(len(s.following.places))
	})
	gauge("event_bytes", "Memory of the newest events, for those who follow them.", func() float64 {
		held, _ := s.following.buffer.Held()
		return float64(held)
	})
	gauge(
		"replicated_clock_seconds",
		"The replicated clock, seconds since the Unix epoch.",
		func() float64 { return float64(s.fsm.ClockMS()) / 1000 },
	)
	return all
}
