package service

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

const (
	memoryPollInterval = 250 * time.Millisecond
	// departureDelay is how long the node with the least memory still limits the cluster's memory budget after it leaves
	// the member list. With an external store, a node leaves that list whenever it restarts.
	departureDelay = time.Minute
)

// ReportMemoryLimitLoop keeps the cluster's memory budget within this node's memory, until ctx is done. It writes to
// the log only if the node with the least memory changes.
func (s *Service) ReportMemoryLimitLoop(ctx context.Context, self fsm.NodeMemory) {
	ticker := time.NewTicker(memoryPollInterval)
	defer ticker.Stop()
	lastSeen := s.config.Monotonic()
	for {
		smallest, departed := s.fsm.MinMemoryNode(), ""
		if slices.ContainsFunc(s.cluster.Members(), func(m session.Member) bool { return m.ID == smallest.Node }) {
			lastSeen = s.config.Monotonic()
		} else if s.config.Monotonic()-lastSeen >= departureDelay {
			departed = smallest.Node
		}
		if s.log.ID() != "" && self.BecomesMinMemoryNode(smallest, departed) {
			s.submitMemoryReport(ctx, self, departed)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// submitMemoryReport ignores errors: the next poll retries.
func (s *Service) submitMemoryReport(ctx context.Context, self fsm.NodeMemory, departed string) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if _, _, err := s.log.ConfirmRead(ctx); err != nil || !self.BecomesMinMemoryNode(s.fsm.MinMemoryNode(), departed) {
		return
	}
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: self.Bytes, Departed: departed},
	}})
	if err == nil && s.fsm.MinMemoryNode() == self {
		s.logger.Info("the memory of this node determines the cluster's budget",
			slog.Int64("memory_bytes", self.Bytes), slog.Int64("budget_bytes", self.BudgetBytes()))
	}
}

// collectMemoryMetrics reports the budget and the usage of applications. All nodes report the same values.
func (s *Service) collectMemoryMetrics(out metric.SampleWriter) {
	out.Gauge("memory_budget_bytes", "The cluster's memory budget, derived from its smallest node; 0 = none yet.",
		float64(s.fsm.MinMemoryNode().BudgetBytes()))
	out.Gauge("memory_used_bytes", "Accounted bytes of the replicated data, which count against the budget.",
		float64(s.fsm.MemoryBytes()))
	for _, a := range s.fsm.Applications() {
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
		for _, kind := range contract.AppFailureKinds() {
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
