package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// plannedCommand is the transactions of one log command.
type plannedCommand struct {
	transactions []*fsmpb.Transaction
	work         keyspace.Work // measured by their dry runs, or known without one
}

// planCommand selects the leading transactions of a batch. firstWork is the work of the first. The command ends
// before an expensive transaction, which may turn out to be a read.
func (k *authenticatedApp) planCommand(
	ctx context.Context, batch []*fsmpb.Transaction, firstWork keyspace.Work,
) plannedCommand {
	runner := dryRunner{app: k}
	defer runner.releaseSlot()
	n, work := 1, firstWork
	for ; n < len(batch) && work <= fsm.MaxPipelineWork; n++ {
		if overwrite, ok := fsm.OverwriteWork(batch[n]); ok {
			work += overwrite
			continue
		}
		d := runner.runQuick(ctx, batch[n], k.service.log.NowMS())
		if d.Unfinished || session.CodeOf(d.Err) == session.CodeOverloaded {
			break
		}
		work += d.Work
	}
	return plannedCommand{batch[:n], work}
}

// workLimit returns the work at which apply stops, so that the log's queues can trust the declared work. It has a
// margin, because the state changes between the dry run and apply.
func (c plannedCommand) workLimit() keyspace.Work {
	const minMargin = 20_000 // the creation of a session, for example
	return min(c.work+c.work/2+minMargin, c.maxWork())
}

// maxWork returns the limit of the first transaction, which apply must be able to finish.
func (c plannedCommand) maxWork() keyspace.Work {
	if len(c.transactions) == 0 {
		return fsm.MaxWork
	}
	return fsm.MaxWorkOf(c.transactions[0])
}

// submitPlanned submits a command. While even its first transaction exceeds the limit, it declares more work and
// submits that transaction again.
func (k *authenticatedApp) submitPlanned(
	ctx context.Context, c plannedCommand, ticket uint64,
) (_ *fsmpb.TransactResult, index uint64, _ error) {
	const growth = 8
	for {
		t := &fsmpb.Transact{Transactions: c.transactions, Ticket: ticket, MaxWork: uint64(c.workLimit())}
		declared := min(c.work, c.maxWork()).Duration()
		result, index, err := k.service.core.Submit(batching.WithWork(ctx, declared), k.transactCommand(t))
		out := result.GetTransact()
		if err != nil || !out.GetNeedsMoreWork() || len(out.Outcomes) > 0 {
			return out, index, err
		}
		c = plannedCommand{c.transactions[:1], growth * c.workLimit()}
	}
}
