package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// dryRunner runs consecutive transactions of a pipeline on this node's state. Adjacent cheap ones of the same pool
// share one slot. The caller must call releaseSlot before it waits for anything else.
type dryRunner struct {
	app     *authenticatedApp
	release func() // nil without a slot
	logouts bool   // the slot is one of the logouts' pool
}

func (r *dryRunner) releaseSlot() {
	if r.release != nil {
		r.release()
		r.release = nil
	}
}

// runQuick gives up on an expensive transaction; see fsm.DryRunResult.Unfinished.
func (r *dryRunner) runQuick(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	k := r.app
	if isLogout := mayBeLogout(tx); isLogout != r.logouts {
		r.releaseSlot()
		r.logouts = isLogout
	}
	if r.release == nil {
		var err error
		if r.release, err = k.acquireSlot(ctx, k.service.quickSlots, tx); err != nil {
			return failedDryRun(err)
		}
	}
	return k.service.fsm.DryRun(k.fsmKeyspaceAccess(nowMS), tx)
}

// run runs a transaction of any cost.
func (r *dryRunner) run(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	d := r.runQuick(ctx, tx, nowMS)
	if d.Unfinished {
		r.releaseSlot()
		d = r.app.dryRunExpensive(ctx, tx, nowMS)
	}
	if d.Rewrite != nil {
		r.app.deferRewrite(&d)
	}
	return d
}

// runWithoutWaiting is run, but gives up on a transaction that needs another slot than the current one.
func (r *dryRunner) runWithoutWaiting(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	if r.release == nil || mayBeLogout(tx) != r.logouts {
		return fsm.DryRunResult{Unfinished: true}
	}
	d := r.runQuick(ctx, tx, nowMS)
	if d.Rewrite != nil {
		r.app.deferRewrite(&d)
	}
	return d
}

func failedDryRun(err error) fsm.DryRunResult {
	return fsm.DryRunResult{Outcome: failedOutcomes(err, 1)[0]}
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
			return failedDryRun(err)
		}
	}
}

func (k *authenticatedApp) dryRunInSlot(ctx context.Context, tx *fsmpb.Transaction, nowMS int64) fsm.DryRunResult {
	releaseSlot, err := k.acquireSlot(ctx, k.service.expensiveSlots, tx)
	if err != nil {
		return failedDryRun(err)
	}
	defer releaseSlot()
	releaseProcessor, err := k.service.processors.acquire(ctx, k.processorFlow(tx), computesDryRun)
	if err != nil {
		return failedDryRun(err)
	}
	defer releaseProcessor()
	options := k.fsmKeyspaceAccess(nowMS)
	options.Checkpoint = fairqueue.NewCheckpoint(fairqueue.Pause)
	return k.service.fsm.DryRunUnlocked(ctx, options, tx)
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
	runner := dryRunner{app: k}
	defer runner.releaseSlot()
	d := runner.run(ctx, batch[0], nowMS)
	if d.Err != nil {
		return []fsm.TxOutcome{d.Outcome}, stepReturn, 0
	}
	return nil, stepSubmit, d.Work
}
