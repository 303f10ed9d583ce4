package sessions

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// metrics count logins and ended sessions. docs/monitoring.md documents them.
type metrics struct {
	metric.Set

	logins *prometheus.CounterVec
	ended  *prometheus.CounterVec
}

// Outcomes of a login.
const (
	outcomeSuccess  = "success"
	outcomeRejected = "rejected"
	outcomeFailed   = "failed"
)

func newMetrics() *metrics {
	m := &metrics{}
	m.logins = m.CounterVec("logins_total",
		"Logins at this node by outcome: success, rejected (the caller's fault), failed (the cluster's).", "outcome")
	metric.InitSeries(m.logins, outcomeSuccess, outcomeRejected, outcomeFailed)
	m.ended = m.CounterVec("sessions_ended_total",
		"Ended sessions by cause, as in the audit log. Every node counts those of the whole cluster.", "cause")
	for _, cause := range fsm.SessionEndCauses() {
		metric.InitSeries(m.ended, cause.String())
	}
	return m
}

func loginOutcome(err error) string {
	switch session.CodeOf(err) {
	case "":
		return outcomeSuccess
	case session.CodeNoQuorum, session.CodeUnavailable, session.CodeOverloaded, session.CodeOutOfMemory,
		session.CodeOutcomeUnknown, session.CodeTooStale, session.CodeIndexTimeout, session.CodeInternal:
		return outcomeFailed
	}
	return outcomeRejected
}

// Collectors returns the metrics of logins, ended sessions, revalidation and node-local attributes.
func (s *Sessions) Collectors() []prometheus.Collector {
	gauges := metric.CollectorFunc(func(out metric.SampleWriter) {
		_, bytes := s.local.usage()
		out.Gauge("local_attribute_bytes", "Memory of node-local attributes.", float64(bytes))
		if s.fsm.Summary().Loading { // the whole scrape would wait for the state
			return
		}
		out.Gauge("unconfirmed_sessions",
			"Sessions that their identity provider or directory has neither confirmed nor refused at the last attempt.",
			float64(s.fsm.Stats().UnconfirmedSessions))
		out.Gauge("revalidation_delay_seconds", "How long the next revalidation or recheck has been due.",
			s.revalidationDelay().Seconds())
	})
	return slices.Concat(s.metrics.Set, metric.Set{gauges})
}
