package admin

import (
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// stateMetrics samples the replicated state, so all nodes report the same values.
type stateMetrics struct {
	fsm *fsm.Machine
}

// collect reports nothing while a snapshot loads, because the whole scrape would wait for the state.
func (sm *stateMetrics) collect(out metric.SampleWriter) {
	if sm.fsm.Summary().Loading {
		return
	}
	sm.collectState(out)
	sm.collectMemory(out)
}

func (sm *stateMetrics) collectState(out metric.SampleWriter) {
	stats := sm.fsm.Stats()
	out.Gauge("sessions",
		"Sessions, including expired ones not yet removed. Sessions local to another node are excluded.",
		float64(stats.Sessions))
	for policy, used := range sm.fsm.SessionLimitUsage() {
		out.Gauge("session_limit_used",
			"Used fraction of a max_sessions that rejects logins when it is full, by policy; the cluster's has no policy.",
			used, "policy", policy)
	}
	out.Gauge("users", "User accounts.", float64(stats.Users))
	out.Gauge("idempotency_records", "Remembered Idempotency-Keys.", float64(stats.IdempotencyRecords))
	out.Gauge("used_challenges",
		"Login challenges recorded as used; at most 100,000, beyond which logins by challenge fail.",
		float64(stats.UsedChallenges))
	out.Gauge("password_attempt_counters", "Counters of the login throttle; at most 100,000.",
		float64(stats.AttemptCounters))
	out.Gauge("attribute_bytes", "Memory of names, user agents, password hashes and attributes.", float64(stats.BlobBytes))
	out.Gauge("memory_fragmented_bytes", "Free memory between this node's values that a compaction would release.",
		float64(stats.FragmentedBytes))
	out.Gauge("replicated_clock_seconds", "The replicated clock, seconds since the Unix epoch.",
		float64(sm.fsm.ClockMS())/1000)
}

// collectMemory reports the budget and the usage of applications. All nodes report the same values.
func (sm *stateMetrics) collectMemory(out metric.SampleWriter) {
	out.Gauge("memory_budget_bytes", "The cluster's memory budget, derived from its smallest node; 0 = none yet.",
		float64(sm.fsm.MinMemoryNode().BudgetBytes()))
	out.Gauge("memory_used_bytes", "Accounted bytes of the replicated data, which count against the budget.",
		float64(sm.fsm.MemoryBytes()))
	out.Gauge("user_memory_used",
		"The fraction of the memory outside the applications' quotas that users and their sessions hold.",
		sm.fsm.UserMemoryUsage())
	for _, a := range sm.fsm.Applications() {
		u := a.Usage
		out.Gauge("application_memory_bytes", "Accounted bytes of an application.", float64(u.MemoryBytes),
			"application", a.Name)
		out.Gauge("application_quota_bytes", "The memory quota in force for an application.", float64(u.QuotaBytes),
			"application", a.Name)
		for class, keys := range map[string]int{
			"session": a.Sessions - u.UnreadableSessions, "unreadable_session": u.UnreadableSessions, "plain": u.PlainKeys,
		} {
			out.Gauge("application_keys", "Keys of an application by class: session, unreadable_session, plain.",
				float64(keys), "application", a.Name, "class", class)
		}
		// Every series starts at zero, so that an alert on its increase sees the first incident.
		counts := map[session.IncidentKind]int64{}
		for _, kind := range contract.IncidentKinds() {
			counts[kind] = 0
		}
		for _, in := range u.Incidents {
			counts[in.Kind] += in.Count
		}
		for kind, count := range counts {
			out.Counter("application_incidents_total",
				"Incidents of an application in the whole cluster, by kind. `hydrastore app show` lists the details.",
				float64(count), "application", a.Name, "kind", string(kind))
		}
	}
}
