package service

import (
	"github.com/prometheus/client_golang/prometheus"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// metrics are the node's figures for operators. docs/metrics.md explains each.
type metrics struct {
	metric.Set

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
	m := &metrics{}
	m.logins = m.CounterVec("logins_total",
		"Log-ins at this node by outcome: success, rejected (the caller's fault), failed (the cluster's).", "outcome")
	m.expired = m.CounterVec("sessions_ended_total",
		"Ended sessions by cause, as in the audit trail. Every node counts those of the whole cluster.", "cause")
	m.passwords = m.CounterVec("password_attempts_total", "Passwords tried at this node by outcome: success, invalid, "+
		"throttled (not looked at), failed (overload or no majority).", "outcome")
	m.addressMismatches = m.CounterVec("address_mismatches_total", "Session keys presented at another address than that "+
		"of their log-in, by what their policy says of that: log, strict (refused).", "bind_address")
	m.authenticated = m.CounterVec("authentications_total",
		"Passwords judged by each authenticator, by outcome: accepted, rejected, unavailable.", "authenticator", "outcome")
	m.refusedKeys = m.Counter("device_bound_keys_rejected_total", "Keys of device-bound sessions that were presented at "+
		"this node after their time: somebody may have copied a cookie.")
	m.backupPause = m.Seconds("backup_pause_seconds",
		"How long writes waited at this node while the moment of a backup was fixed.")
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

// Collectors returns the metrics of the service and of the state machine.
func (s *Service) Collectors() []prometheus.Collector {
	sampled := metric.Set{metric.Func(s.collect), metric.Func(s.collectMemory)}
	return slices.Concat(s.core.Collectors(), s.metrics.Set, sampled)
}

func (s *Service) collect(out metric.Scrape) {
	stats := s.fsm.Stats()
	eventBytes, _ := s.following.buffer.Held()
	out.Gauge("sessions",
		"Sessions; those due but not ended yet are among them. Those that another node alone serves are not.",
		float64(stats.Sessions))
	out.Gauge("session_limit_used",
		"Greatest share in use of a limit that refuses log-ins when it is full: the cluster's, or a policy's max_sessions.",
		s.fsm.LimitUsed())
	out.Gauge("users", "User accounts.", float64(stats.Users))
	out.Gauge("idempotency_records", "Remembered Idempotency-Keys.", float64(stats.IdempotencyRecords))
	out.Gauge("used_challenges",
		"Challenges of log-ins that are remembered as used; at most 100,000, beyond which log-ins by challenge fail.",
		float64(stats.UsedChallenges))
	out.Gauge("password_attempt_counters", "Counters of the login throttle; at most 100,000.",
		float64(stats.AttemptCounters))
	out.Gauge("password_attempts_queued", "Password checks that wait for their turn at this node.",
		float64(s.checks.Waiting()+s.remote.Waiting()))
	out.Gauge("attribute_bytes", "Memory of names, user agents, password hashes and attributes.", float64(stats.BlobBytes))
	out.Gauge("local_attribute_bytes", "Memory of attributes under policies that leave them to nodes.",
		float64(s.Held().LocalAttributeBytes))
	out.Gauge("event_subscribers", "Open streams of events at this node.", float64(len(s.following.places)))
	out.Gauge("event_bytes", "Memory of the newest events, for those who follow them.", float64(eventBytes))
	out.Gauge("replicated_clock_seconds", "The replicated clock, seconds since the Unix epoch.",
		float64(s.fsm.ClockMS())/1000)
}
