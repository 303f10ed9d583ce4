package kv

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/batching"
)

func (k *authenticatedApp) owner() fsm.KeyOwner {
	return fsm.KeyOwner{Name: k.name, IsApplication: true}
}

// admit rejects a write for which the application's share of the log has no room, before it is encoded and tried. That
// keeps the cost of a rejection low. Reads and deletions do not use that share.
func (k *authenticatedApp) admit(ctx context.Context, t contract.Transaction) error {
	if !slices.ContainsFunc(t.Commands, usesApplicationShare) {
		return nil
	}
	return k.service.log.Admit(ctx, batching.ApplicationFlow(k.name))
}

func usesApplicationShare(c contract.Command) bool {
	command := keyspace.Lookup(c.Name)
	return command != nil && command.Flags&keyspace.Write != 0 && !batching.IsDeletion(command.Name)
}
