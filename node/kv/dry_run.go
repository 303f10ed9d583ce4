package kv

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// newDryRunSlots returns the semaphore for expensive reads and dry runs. Its flows are applications, and one of them
// gets at most half of the slots.
func newDryRunSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(max(2, runtime.GOMAXPROCS(0)/2), "expensive commands")
}

// dryRun runs a transaction on this node's state. A cheap one waits for nothing.
func (k *authenticatedApp) dryRun(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	d := k.service.fsm.DryRun(k.fsmKeyspaceAccess(nowMS), tx)
	if d.Unfinished {
		d = k.dryRunExpensive(ctx, tx, nowMS)
	}
	if d.Rewrite != nil {
		k.deferRewrite(&d)
	}
	return d
}

// dryRunExpensive keeps a read out of the log even if it meets a key that has just expired: only the clock needs an
// entry.
func (k *authenticatedApp) dryRunExpensive(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	for {
		d := k.dryRunInSlot(ctx, tx, nowMS)
		if !d.NeedsClock || fsm.MayWrite(tx) {
			return d
		}
		if err := k.advanceClock(ctx); err != nil {
			return fsm.DryRunResult{Outcome: failedOutcomes(err, 1)[0]}
		}
	}
}

func (k *authenticatedApp) dryRunInSlot(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	release, err := k.service.dryRunSlots.Acquire(ctx, k.name)
	if err != nil {
		return fsm.DryRunResult{Outcome: failedOutcomes(err, 1)[0]}
	}
	defer release()
	return k.service.fsm.DryRunUnlocked(ctx, k.fsmKeyspaceAccess(nowMS), tx)
}

// advanceClock returns once this node has applied a new entry.
func (k *authenticatedApp) advanceClock(ctx context.Context) error {
	_, index, err := k.submitPlanned(ctx, plannedCommand{}, 0)
	if session.CodeOf(err) == session.CodeOutcomeUnknown { // the client's command has had no effect
		return contract.ErrNoQuorum()
	}
	if err != nil {
		return err
	}
	if k.service.log.WaitApplied(ctx, index) != nil {
		return contract.ErrNoQuorum()
	}
	return nil
}

// prepareScripts is runLocally for transactions with scripts. The holder of a ticket needs the log to release it.
func (k *authenticatedApp) prepareScripts(
	ctx context.Context, batch []*fsmpb.Transaction, nowMS int64, ticket uint64,
) (outcomes []fsm.TxOutcome, next step, nextWork keyspace.Work) {
	if ticket == 0 {
		return k.runLocally(ctx, batch, nowMS)
	}
	d := k.dryRun(ctx, batch[0], nowMS)
	if d.Err != nil {
		return []fsm.TxOutcome{d.Outcome}, stepReturn, 0
	}
	return nil, stepSubmit, d.Work
}
