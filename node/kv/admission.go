package kv

import (
	"context"
	"runtime"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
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
	return k.admitWrite(ctx)
}

func (k *authenticatedApp) admitWrite(ctx context.Context) error {
	return k.service.log.Admit(ctx, batching.ApplicationFlow(k.name))
}

func usesApplicationShare(c contract.Command) bool {
	command := keyspace.Lookup(c.Name)
	return command != nil && command.Flags&keyspace.Write != 0 && !keyspace.IsDeletion(command.Name)
}

// acquireSlot waits for a slot in which to run tx. The log may have filled meanwhile, so a write is admitted again.
func (k *authenticatedApp) acquireSlot(
	ctx context.Context, pools slotPools, tx *fsmpb.Transaction,
) (release func(), err error) {
	release, err = pools.forTransaction(tx).Acquire(ctx, k.name)
	if err != nil || !fsm.MayWrite(tx) || batching.OnlyDeletes(tx) {
		return release, err
	}
	if err := k.admitWrite(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// maxLogoutKeys is far more than a session library deletes at a logout.
const maxLogoutKeys = 64

// mayBeLogout reports whether tx only deletes, and only a few keys.
func mayBeLogout(tx *fsmpb.Transaction) bool {
	keys := 0
	for _, op := range tx.Operations {
		keys += len(op.Args)
	}
	return keys <= maxLogoutKeys && batching.OnlyDeletes(tx)
}

// slotPools are two pools of slots for the same kind of work. Logouts have their own, so that they wait behind no other
// commands of their application. As a second flow in one pool, they would let an application hold all its slots.
type slotPools struct{ commands, logouts *fairqueue.Semaphore }

func newSlotPools(newSlots func() *fairqueue.Semaphore) slotPools {
	return slotPools{commands: newSlots(), logouts: newSlots()}
}

func (p slotPools) forTransaction(tx *fsmpb.Transaction) *fairqueue.Semaphore {
	if mayBeLogout(tx) {
		return p.logouts
	}
	return p.commands
}

// processorFlow gives logouts a flow of their own, so that they wait behind no long computation of their application.
func (k *authenticatedApp) processorFlow(tx *fsmpb.Transaction) string {
	if mayBeLogout(tx) {
		return k.name + " logouts"
	}
	return k.name
}

// newQuickSlots returns the semaphore for cheap reads and dry runs. One application gets all processors but one.
//
// Without it, the application with the most connections would get the processors. Its requests would also hold the
// state's read lock in their hundreds, and apply would wait for all of them each time that it takes the lock.
func newQuickSlots() *fairqueue.Semaphore {
	return fairqueue.NewProcessorSemaphore("commands")
}

// newExpensiveSlots returns the semaphore for expensive reads and dry runs. They get half of the processors, and one
// application half of those.
func newExpensiveSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(max(2, runtime.GOMAXPROCS(0)/2), "expensive commands").WithLongHolds()
}
