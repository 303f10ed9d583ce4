package service

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// metrics are the service's Prometheus metrics, documented in docs/monitoring.md.
type metrics struct {
	metric.Set

	logins            *prometheus.CounterVec
	expired           *prometheus.CounterVec
	passwords         *prometheus.CounterVec
	addressMismatches *prometheus.CounterVec
	authenticated     *prometheus.CounterVec
	rejectedKeys      prometheus.Counter
	backupPause       prometheus.Histogram
}

// newMetrics creates all counter series at zero. A series that first appears at 1 would hide that event from an alert
// on its increase.
func newMetrics(external []auth.Authenticator) *metrics {
	m := &metrics{}
	m.logins = m.CounterVec("logins_total",
		"Logins at this node by outcome: success, rejected (the caller's fault), failed (the cluster's).", "outcome")
	m.expired = m.CounterVec("sessions_ended_total",
		"Ended sessions by cause, as in the audit log. Every node counts those of the whole cluster.", "cause")
	m.passwords = m.CounterVec("password_attempts_total", "Password attempts at this node by outcome: success, invalid, "+
		"throttled (not checked), failed (overload or no majority).", "outcome")
	m.addressMismatches = m.CounterVec("address_mismatches_total", "Session keys presented from an address other than "+
		"their login address, by policy: log, strict (rejected).", "bind_address")
	m.authenticated = m.CounterVec("authentications_total",
		"Passwords checked by each authenticator, by outcome: accepted, rejected, unavailable.", "authenticator", "outcome")
	m.rejectedKeys = m.Counter("device_bound_keys_rejected_total",
		"Expired keys of device-bound sessions presented at this node. A cookie may have been stolen.")
	m.backupPause = m.DurationHistogram("backup_pause_seconds",
		"How long writes waited at this node while the snapshot for a backup was taken.")
	initSeries(m.logins, outcomeCreated, outcomeRejected, outcomeFailed)
	initSeries(m.passwords, "success", "invalid", "throttled", "failed")
	initSeries(m.addressMismatches, string(session.BindLog), string(session.BindStrict))
	for _, cause := range fsm.SessionEndCauses() {
		initSeries(m.expired, cause.String())
	}
	for _, name := range auth.AuthenticatorNames(external) {
		for _, o := range []auth.AuthenticatorOutcome{auth.OutcomeAccepted, auth.OutcomeRejected, auth.OutcomeUnavailable} {
			m.authenticated.WithLabelValues(name, string(o))
		}
	}
	return m
}

// initSeries creates the series of a single-label counter at 0.
func initSeries(c *prometheus.CounterVec, values ...string) {
	for _, v := range values {
		c.WithLabelValues(v)
	}
}

// Outcomes of a login.
const (
	outcomeCreated  = "success"
	outcomeRejected = "rejected"
	outcomeFailed   = "failed"
)

func (m *metrics) countLogin(err error) {
	outcome := outcomeRejected
	switch session.CodeOf(err) {
	case "":
		outcome = outcomeCreated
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

func (m *metrics) countSessionEnd(cause string) { m.expired.WithLabelValues(cause).Inc() }

func (m *metrics) countPasswordAttempt(err error) {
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
	sampled := metric.Set{metric.CollectorFunc(s.collectMetrics), metric.CollectorFunc(s.collectMemoryMetrics)}
	return slices.Concat(s.core.Collectors(), s.metrics.Set, sampled)
}

func (s *Service) collectMetrics(out metric.SampleWriter) {
	stats := s.fsm.Stats()
	eventBytes, _ := s.subscriptions.buffer.Usage()
	out.Gauge("sessions",
		"Sessions, including expired ones not yet removed. Sessions local to another node are excluded.",
		float64(stats.Sessions))
	out.Gauge("session_limit_used",
		"Highest used fraction of a limit that rejects logins when it is full: the cluster's, or a policy's max_sessions.",
		s.fsm.SessionLimitUsage())
	out.Gauge("users", "User accounts.", float64(stats.Users))
	out.Gauge("idempotency_records", "Remembered Idempotency-Keys.", float64(stats.IdempotencyRecords))
	out.Gauge("used_challenges",
		"Login challenges recorded as used; at most 100,000, beyond which logins by challenge fail.",
		float64(stats.UsedChallenges))
	out.Gauge("password_attempt_counters", "Counters of the login throttle; at most 100,000.",
		float64(stats.AttemptCounters))
	out.Gauge("password_attempts_queued", "Password checks queued at this node.",
		float64(s.localChecks.WaiterCount()+s.remoteChecks.WaiterCount()))
	out.Gauge("attribute_bytes", "Memory of names, user agents, password hashes and attributes.", float64(stats.BlobBytes))
	out.Gauge("local_attribute_bytes", "Memory of node-local attributes.",
		float64(s.Usage().LocalAttributeBytes))
	out.Gauge("event_subscribers", "Open streams of events at this node.", float64(len(s.subscriptions.slots)))
	out.Gauge("event_bytes", "Memory of the recent events buffered for subscribers.", float64(eventBytes))
	out.Gauge("replicated_clock_seconds", "The replicated clock, seconds since the Unix epoch.",
		float64(s.fsm.ClockMS())/1000)
}
