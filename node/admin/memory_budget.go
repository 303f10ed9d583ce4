package admin

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// MemoryReporter reports this node's memory, from which the cluster derives its budget.
type MemoryReporter struct {
	core      *core.Core
	fsm       *fsm.Machine
	log       core.Log
	cluster   Cluster
	monotonic func() time.Duration
	logger    *slog.Logger
}

const (
	memoryPollInterval = 250 * time.Millisecond
	// departureDelay is how long a node still limits the cluster's memory budget after it leaves the member list. With an
	// external store, a node leaves that list whenever it restarts.
	departureDelay = time.Minute
)

// ReportMemoryLimitLoop keeps the cluster's memory budget within the limits of this node and its store, which measure
// returns, until ctx is done. It writes to the log only if these limits have changed, or a node has left.
func (r *MemoryReporter) ReportMemoryLimitLoop(ctx context.Context, measure func() fsm.NodeMemory) {
	ticker := time.NewTicker(memoryPollInterval)
	defer ticker.Stop()
	var missingSince map[string]time.Duration
	var failureLog loglimit.Limiter
	for {
		missingSince = r.findMissingNodes(missingSince)
		departed := ""
		for node, since := range missingSince {
			if r.monotonic()-since >= departureDelay {
				departed = node
			}
		}
		err := r.report(ctx, measure(), departed)
		if err != nil && ctx.Err() == nil && !isTransient(err) { // the log reports its outages itself
			failureLog.Log(r.logger, slog.LevelWarn, "report",
				"reporting this node's memory failed and will be retried; the cluster's budget may be too large for it",
				slog.Any("error", err))
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// findMissingNodes returns the nodes that have a report but are not members, each with the time since when that holds.
// previous is the result of the last call.
func (r *MemoryReporter) findMissingNodes(previous map[string]time.Duration) map[string]time.Duration {
	missingSince, members := map[string]time.Duration{}, r.cluster.Members()
	for _, report := range r.fsm.MemoryReports() {
		if slices.ContainsFunc(members, func(m session.Member) bool { return m.ID == report.Node }) {
			continue
		}
		since, wasMissing := previous[report.Node]
		if !wasMissing {
			since = r.monotonic()
		}
		missingSince[report.Node] = since
	}
	return missingSince
}

// ReportMemoryLimit commits this node's limits. It does nothing if the local state already has them, or if the node has
// no ID yet. Errors: those of a write.
func (r *MemoryReporter) ReportMemoryLimit(ctx context.Context, self fsm.NodeMemory) error {
	return r.report(ctx, self, "")
}

// report also removes the report of the node departed, unless that is "".
func (r *MemoryReporter) report(ctx context.Context, self fsm.NodeMemory, departed string) error {
	isNeeded := func() bool {
		isDeparted := func(n fsm.NodeMemory) bool { return n.Node == departed && n.Node != self.Node }
		return r.fsm.NeedsMemoryReport(self) || slices.ContainsFunc(r.fsm.MemoryReports(), isDeparted)
	}
	if r.log.ID() == "" || !isNeeded() {
		return nil
	}
	ctx, cancel := r.core.WithTimeout(ctx)
	defer cancel()
	if _, _, err := r.log.ConfirmRead(ctx); err != nil || !isNeeded() {
		return err
	}
	before := r.fsm.MinMemoryNode().BudgetBytes()
	_, index, err := r.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: self.Bytes, StoreBytes: self.StoreBytes, Departed: departed},
	}})
	if err != nil {
		return err
	}
	if r.log.WaitApplied(ctx, index) == nil {
		r.logBudgetChange(self, before)
	}
	return nil
}

// logBudgetChange logs the new budget if this node's report determines it.
func (r *MemoryReporter) logBudgetChange(self fsm.NodeMemory, previousBytes int64) {
	if r.fsm.MinMemoryNode() != self || self.BudgetBytes() == previousBytes {
		return
	}
	logger := r.logger.With(slog.Int64("memory_bytes", self.Bytes), slog.Int64("store_bytes", self.StoreBytes),
		slog.Int64("budget_bytes", self.BudgetBytes()))
	if used := r.fsm.MemoryBytes(); used > self.BudgetBytes() {
		logger.Warn("this node limits the cluster's budget to less than its data, so writes evict keys or fail; "+
			self.Advice(), slog.Int64("used_bytes", used))
		return
	}
	logger.Info("this node determines the cluster's budget")
}
