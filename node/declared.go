package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/admin"
)

// DeclaredAccount is an application or an API key account that a node's configuration defines.
type DeclaredAccount = admin.DeclaredAccount

// declarePollInterval is how often a node checks whether it must apply its declared accounts.
const declarePollInterval = 250 * time.Millisecond

// applyDeclaredAccountsLoop applies Config.Accounts once the cluster serves requests, and again after each restore. It
// retries the rejected ones when the memory budget has grown, as at the end of a rolling restart. It runs until ctx is
// done.
func (n *Node) applyDeclaredAccountsLoop(ctx context.Context) {
	ticker := time.NewTicker(declarePollInterval)
	defer ticker.Stop()
	var triedBudgetBytes int64
	for {
		generation := n.fsm.RestoreGeneration()
		accounts := n.config.Accounts
		if generation == n.declaredGeneration.Load() {
			accounts = n.Services.RejectedAccounts()
		}
		isDue := generation != n.declaredGeneration.Load() || n.fsm.MinMemoryNode().BudgetBytes() > triedBudgetBytes
		if isDue && len(accounts) > 0 && n.Services.Ready(false) == nil {
			if budgetBytes, err := n.applyDeclaredAccounts(ctx, accounts); err == nil {
				n.declaredGeneration.Store(generation)
				triedBudgetBytes = budgetBytes
			} else if ctx.Err() == nil {
				n.logger.Warn("the declared accounts are not applied yet; retrying", slog.Any("error", err))
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// applyDeclaredAccounts first reports this node's memory, because a declared quota may fit only into the new budget. It
// returns that budget.
func (n *Node) applyDeclaredAccounts(ctx context.Context, accounts []DeclaredAccount) (budgetBytes int64, _ error) {
	if n.config.MemoryBytes > 0 {
		_ = n.Services.ReportMemoryLimit(ctx, n.measureCapacity()) // a failure must not keep the node unready
	}
	budgetBytes = n.fsm.MinMemoryNode().BudgetBytes()
	return budgetBytes, n.Services.ApplyDeclaredAccounts(ctx, accounts)
}

// checkDeclaredAccountsApplied returns nil if clients can use the keys that this node declares.
func (n *Node) checkDeclaredAccountsApplied() error {
	if len(n.config.Accounts) > 0 && n.declaredGeneration.Load() != n.fsm.RestoreGeneration() {
		return contract.ErrStarting("its applications and api_keys are not applied yet")
	}
	return nil
}
