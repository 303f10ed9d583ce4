package service

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	memoryPollInterval = 250 * time.Millisecond
	// departureDelay keeps the budget through a restart of the smallest node. Over a store, a node that stops leaves
	// the list of members.
	departureDelay = time.Minute
)

// ReportMemory keeps the cluster's budget within the memory of this node until ctx ends. It writes to the log only if
// the smallest node changes.
func (s *Service) ReportMemory(ctx context.Context, self fsm.NodeMemory) {
	ticker := time.NewTicker(memoryPollInterval)
	defer ticker.Stop()
	lastSeen := s.config.Monotonic()
	for {
		smallest, departed := s.fsm.SmallestNode(), ""
		if slices.ContainsFunc(s.cluster.Members(), func(m session.Member) bool { return m.ID == smallest.Node }) {
			lastSeen = s.config.Monotonic()
		} else if s.config.Monotonic()-lastSeen >= departureDelay {
			departed = smallest.Node
		}
		if s.log.ID() != "" && self.Replaces(smallest, departed) {
			s.submitMemory(ctx, self, departed)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// submitMemory ignores errors: the next poll retries.
func (s *Service) submitMemory(ctx context.Context, self fsm.NodeMemory, departed string) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if _, _, err := s.log.Confirm(ctx); err != nil || !self.Replaces(s.fsm.SmallestNode(), departed) {
		return
	}
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: self.Bytes, Departed: departed},
	}})
	if err == nil && s.fsm.SmallestNode() == self {
		s.logger.Info("the memory of this node determines the cluster's budget",
			slog.Int64("memory_bytes", self.Bytes), slog.Int64("budget_bytes", self.Budget()))
	}
}

// memoryCollector exports the budget and the usage of applications. All nodes export the same values.
type memoryCollector struct {
	fsm                                          *fsm.Machine
	budget, used, memory, quota, keys, incidents *prometheus.Desc
}

func newMemoryCollector(m *fsm.Machine) *memoryCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("hydrastore_"+name, help, labels, nil)
	}
	return &memoryCollector{
		fsm:    m,
		budget: desc("memory_budget_bytes", "The cluster's memory budget, derived from its smallest node; 0 = none yet."),
		used:   desc("memory_used_bytes", "Accounted bytes of the replicated data, which count against the budget."),
		memory: desc("application_memory_bytes", "Accounted bytes of an application.", "application"),
		quota:  desc("application_quota_bytes", "The memory quota in force for an application.", "application"),
		keys: desc("application_keys", "Keys of an application by class: session, unreadable_session, plain.",
			"application", "class"),
		incidents: desc("application_incidents_total",
			"Incidents of an application in the whole cluster, by kind. `hydrastore app show` lists the details.",
			"application", "kind"),
	}
}

// Describe implements prometheus.Collector.
func (c *memoryCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.budget, c.used, c.memory, c.quota, c.keys, c.incidents} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *memoryCollector) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value int64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	gauge(c.budget, c.fsm.SmallestNode().Budget())
	gauge(c.used, c.fsm.MemoryBytes())
	for _, a := range c.fsm.Applications() {
		gauge(c.memory, a.Usage.MemoryBytes, a.Name)
		gauge(c.quota, a.Usage.QuotaBytes, a.Name)
		gauge(c.keys, int64(a.Sessions-a.Usage.UnreadableSessions), a.Name, "session")
		gauge(c.keys, int64(a.Usage.UnreadableSessions), a.Name, "unreadable_session")
		gauge(c.keys, int64(a.Usage.PlainKeys), a.Name, "plain")
		// Every series starts at zero, so that an alert on its increase sees the first incident.
		counts := map[session.IncidentKind]int64{}
		for _, kind := range session.IncidentKinds() {
			counts[kind] = 0
		}
		for _, in := range a.Usage.Incidents {
			counts[in.Kind] += in.Count
		}
		for kind, count := range counts {
			out <- prometheus.MustNewConstMetric(c.incidents, prometheus.CounterValue, float64(count), a.Name, string(kind))
		}
	}
}
