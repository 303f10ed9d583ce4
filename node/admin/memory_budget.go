package admin

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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
	// departureDelay is how long the node with the least memory still limits the cluster's memory budget after it leaves
	// the member list. With an external store, a node leaves that list whenever it restarts.
	departureDelay = time.Minute
)

// ReportMemoryLimitLoop keeps the cluster's memory budget within the limits of this node and its store, which measure
// returns, until ctx is done. It writes to the log only if the budget or the node with the least memory changes.
func (r *MemoryReporter) ReportMemoryLimitLoop(ctx context.Context, measure func() fsm.NodeMemory) {
	ticker := time.NewTicker(memoryPollInterval)
	defer ticker.Stop()
	lastSeen := r.monotonic()
	for {
		smallest, departed := r.fsm.MinMemoryNode(), ""
		if slices.ContainsFunc(r.cluster.Members(), func(m session.Member) bool { return m.ID == smallest.Node }) {
			lastSeen = r.monotonic()
		} else if r.monotonic()-lastSeen >= departureDelay {
			departed = smallest.Node
		}
		self := measure()
		if r.log.ID() != "" && self.BecomesMinMemoryNode(smallest, departed) {
			r.submit(ctx, self, departed)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// submit ignores errors: the next poll retries.
func (r *MemoryReporter) submit(ctx context.Context, self fsm.NodeMemory, departed string) {
	ctx, cancel := r.core.WithTimeout(ctx)
	defer cancel()
	if _, _, err := r.log.ConfirmRead(ctx); err != nil || !self.BecomesMinMemoryNode(r.fsm.MinMemoryNode(), departed) {
		return
	}
	_, _, err := r.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: self.Bytes, StoreBytes: self.StoreBytes, Departed: departed},
	}})
	if err == nil && r.fsm.MinMemoryNode() == self {
		r.logger.Info("this node determines the cluster's budget", slog.Int64("memory_bytes", self.Bytes),
			slog.Int64("store_bytes", self.StoreBytes), slog.Int64("budget_bytes", self.BudgetBytes()))
	}
}
