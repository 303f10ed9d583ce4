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
// runs until ctx is done.
func (n *Node) applyDeclaredAccountsLoop(ctx context.Context) {
	ticker := time.NewTicker(declarePollInterval)
	defer ticker.Stop()
	for {
		generation := n.fsm.RestoreGeneration()
		if generation != n.declaredGeneration.Load() && n.Services.Ready(false) == nil {
			if err := n.Services.ApplyDeclaredAccounts(ctx, n.config.Accounts); err == nil {
				n.declaredGeneration.Store(generation)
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

// checkDeclaredAccountsApplied returns nil if clients can use the keys that this node declares.
func (n *Node) checkDeclaredAccountsApplied() error {
	if len(n.config.Accounts) > 0 && n.declaredGeneration.Load() != n.fsm.RestoreGeneration() {
		return contract.ErrStarting("its applications and api_keys are not applied yet")
	}
	return nil
}
