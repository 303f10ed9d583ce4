package kv

import (
	"context"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// Limits on how many pipelined transactions, and how many bytes, are combined into one log command.
const (
	maxBatchTransactions = 128
	maxBatchBytes        = 64 << 10
)

// connKeyspace implements contract.Keyspace.
type connKeyspace struct {
	*authenticatedApp
	loaded []*fsmpb.LoadedSession // the sessions that this connection read most recently, newest first
}

// Clone implements contract.Keyspace.
func (c *connKeyspace) Clone() contract.Keyspace {
	return &connKeyspace{authenticatedApp: c.authenticatedApp}
}

// Exec implements contract.Keyspace.
func (c *connKeyspace) Exec(ctx context.Context, pipeline []contract.Transaction) []contract.TransactionResult {
	if len(pipeline) == 0 {
		return nil
	}
	ctx, cancel := batching.WithRequestTimeout(ctx, c.service.config.RequestTimeout)
	defer cancel()
	outcomes := c.execWithRetries(ctx, pipeline)
	c.updateOwners(ctx, outcomes)
	results := make([]contract.TransactionResult, len(outcomes))
	for i, out := range outcomes {
		if needsBulkDeletion(pipeline[i], out.Err) {
			if hasLargeReplies(outcomes[:i]) { // the deletion has had no effect, and is the last of its batch
				return results[:i]
			}
			out = c.deleteInBatches(context.WithoutCancel(ctx), pipeline[i])
		}
		c.rememberSessionsRead(out.Loaded)
		c.reportTransactionIncidents(pipeline[i], out)
		results[i] = out.TransactionResult
	}
	return results
}

func failedOutcomes(err error, n int) []fsm.TxOutcome {
	return slices.Repeat([]fsm.TxOutcome{{TransactionResult: contract.TransactionResult{Err: err}}}, n)
}

// execWithRetries repeats exec while the application's profile changes, or the memory for a write is reclaimed.
func (c *connKeyspace) execWithRetries(ctx context.Context, pipeline []contract.Transaction) []fsm.TxOutcome {
	for {
		outcomes := c.exec(ctx, pipeline)
		firstRetry := slices.IndexFunc(outcomes, func(o fsm.TxOutcome) bool { return needsRetry(o.Err) })
		switch detected, ok := errors.AsType[frameworkDetectedError](outcomes[0].Err); {
		case ok:
			if err := c.service.submitFrameworkClassification(ctx, detected.settings, detected.framework); err != nil {
				return failedOutcomes(err, 1)
			}
		case firstRetry < 0:
			return outcomes
		case firstRetry > 0:
			return outcomes[:firstRetry]
		case ctx.Err() != nil:
			return failedOutcomes(errNotFinishedInTime(), 1)
		}
		// A follower can learn a command's result before it has applied the change, and would repeat the same command.
		if err := c.service.core.CatchUp(ctx); err != nil {
			return failedOutcomes(err, 1)
		}
	}
}

// needsRetry reports whether err means that a transaction has had no effect, and neither have the later ones of its
// batch. Clients never get such an error.
func needsRetry(err error) bool {
	return errors.Is(err, fsm.ErrOldGeneration) || errors.Is(err, fsm.ErrReclaiming)
}

func errNotFinishedInTime() error {
	return session.Errorf(session.CodeOverloaded, "the transaction did not finish in time and had no effect")
}

func (c *connKeyspace) exec(ctx context.Context, pipeline []contract.Transaction) []fsm.TxOutcome {
	if err := c.service.core.AwaitState(ctx); err != nil { // blocked clients and subscribers call without a new request
		return failedOutcomes(err, 1)
	}
	e, err := c.newPipelineEncoder(ctx, pipeline)
	if err != nil {
		return failedOutcomes(err, 1)
	}
	e.decoder = c.service.newValueDecoder(ctx, c.name)
	if hasScript(pipeline[0]) {
		return c.runScripts(ctx, e, pipeline)
	}
	if err := c.admit(ctx, pipeline[0]); err != nil {
		return failedOutcomes(err, 1)
	}
	batch, err := e.encodeBatch(ctx, pipeline)
	if err != nil {
		return failedOutcomes(err, 1)
	}
	return c.runTransactions(ctx, batch)
}

// A long pipeline has this many transactions, or this encodingCost in its first. A web request sends less.
const (
	longPipeline      = 16
	longPipelineBytes = 16 << 10
)

// newPipelineEncoder makes a long pipeline look up its key in a quick slot. If the key is not cached, thousands of
// connections would otherwise gather at the state's lock, and then all encode at once, ahead of the next apply.
func (c *connKeyspace) newPipelineEncoder(
	ctx context.Context, pipeline []contract.Transaction,
) (commandEncoder, error) {
	if len(pipeline) < longPipeline && encodingCost(pipeline[0]) < longPipelineBytes {
		return c.newEncoder(c.loaded)
	}
	release, err := c.service.quickSlots.commands.Acquire(ctx, c.name)
	if err != nil {
		return commandEncoder{}, err
	}
	defer release()
	return c.newEncoder(c.loaded)
}

// runTransactions executes a non-empty prefix of transactions without scripts: locally as far as they change nothing,
// then through the log.
func (k *authenticatedApp) runTransactions(ctx context.Context, batch []*fsmpb.Transaction) []fsm.TxOutcome {
	outcomes, next, work := k.chooseFirstStep(ctx, batch[0])
	if next == stepConfirm {
		nowMS, err := k.awaitLinearizableRead(ctx)
		if err != nil {
			return failedOutcomes(err, len(batch))
		}
		outcomes, next, work = k.runLocally(ctx, batch, nowMS)
	}
	if next == stepReturn || hasLargeReplies(outcomes) {
		return outcomes
	}
	return append(outcomes, k.submitUntilDecided(ctx, batch[len(outcomes):], work)...)
}

// submitUntilDecided sends a non-empty prefix of transactions through the log, and retries after conflicts. work is
// that of the first transaction, if it is known.
func (k *authenticatedApp) submitUntilDecided(
	ctx context.Context, batch []*fsmpb.Transaction, work keyspace.Work,
) (outcomes []fsm.TxOutcome) {
	for ticket := uint64(0); ; {
		more, next := k.submitTransactions(ctx, k.planCommand(ctx, batch[len(outcomes):], work), ticket)
		outcomes = append(outcomes, more...)
		if err := k.awaitTurn(ctx, next); err != nil {
			return append(outcomes, failedOutcomes(err, 1)...)
		}
		ticket = next.ticket
		if ticket == 0 && len(outcomes) > 0 {
			return outcomes
		}
	}
}

// step is what the rest of a batch needs.
type step int

const (
	stepReturn  step = iota // nothing
	stepConfirm             // a read index
	stepSubmit              // the log
)

// chooseFirstStep saves a write the read index. The state may be stale, so it decides only what to wait for: a
// transaction that seems to change nothing must run again on a confirmed state. With stepSubmit, it returns the work of
// the transaction; with stepReturn, its rejection.
func (k *authenticatedApp) chooseFirstStep(
	ctx context.Context, tx *fsmpb.Transaction,
) (outcomes []fsm.TxOutcome, next step, work keyspace.Work) {
	if !fsm.MayWrite(tx) {
		return nil, stepConfirm, 0
	}
	// Only the save of a session can turn out to be a touch.
	if work, ok := fsm.OverwriteWork(tx); ok && len(tx.Operations[0].SessionKeys) == 0 {
		return nil, stepSubmit, work
	}
	runner := dryRunner{app: k}
	defer runner.releaseSlot()
	d := runner.run(ctx, tx, k.service.log.NowMS())
	switch {
	case session.CodeOf(d.Err) == session.CodeOverloaded:
		return []fsm.TxOutcome{d.Outcome}, stepReturn, 0
	case k.service.needsReplication(d):
		return nil, stepSubmit, d.Work
	}
	return nil, stepConfirm, 0
}

// runLocally runs transactions on a state that was confirmed at nowMS. If it stops at one that needs the log, it
// returns stepSubmit and the work of that one.
func (k *authenticatedApp) runLocally(
	ctx context.Context, batch []*fsmpb.Transaction, nowMS int64,
) (outcomes []fsm.TxOutcome, next step, nextWork keyspace.Work) {
	s := k.service
	runner := dryRunner{app: k}
	defer runner.releaseSlot()
	var work keyspace.Work
	replyBytes := 0
	for _, tx := range batch {
		run := runner.run
		if replyBytes > smallReplyBytes {
			run = runner.runWithoutWaiting
		}
		d := run(ctx, tx, nowMS)
		if d.Unfinished {
			break
		}
		if session.CodeOf(d.Err) == session.CodeOverloaded {
			return append(outcomes, d.Outcome), stepReturn, 0
		}
		if s.needsReplication(d) || !k.queueTouches(d) {
			return outcomes, stepSubmit, d.Work
		}
		outcomes = append(outcomes, d.Outcome)
		replyBytes += sizeOfReplies(d.Outcome)
		work += d.Work
		if work > fsm.MaxPipelineWork {
			break
		}
	}
	return outcomes, stepReturn, 0
}

// submitTransactions sends a command through the log and returns the outcomes of the transactions that ran. If one
// conflicts with a concurrent write, the state machine reserves its keys for a retry. The caller must then awaitTurn.
func (k *authenticatedApp) submitTransactions(
	ctx context.Context, c plannedCommand, ticket uint64,
) (outcomes []fsm.TxOutcome, next reservation) {
	batch := c.transactions
	if slices.ContainsFunc(batch, repliesWithOnlyCopy) {
		ctx = batching.WithOutcomeWait(ctx, onlyCopyWait)
	}
	result, index, err := k.submitPlanned(ctx, c, ticket)
	if len(batch) > 1 && errors.Is(err, contract.ErrNoSpace) { // a deletion must not fail with the writes around it
		return k.submitTransactions(ctx, plannedCommand{batch[:1], c.work}, ticket)
	}
	if err != nil {
		k.abandonReservation(ticket)
		return failedOutcomes(err, len(batch)), reservation{}
	}
	for _, out := range result.GetOutcomes() {
		outcomes = append(outcomes, fsm.TxOutcomeFromProto(out))
	}
	if hasLargeReplies(outcomes) {
		k.abandonReservation(result.GetTicket())
		return outcomes, reservation{}
	}
	return outcomes, reservation{ticket: result.GetTicket(), index: index}
}

// runOperations runs operations generated by the server, rather than by a client, as one transaction.
func (k *authenticatedApp) runOperations(ctx context.Context, ops ...*fsmpb.Operation) fsm.TxOutcome {
	ctx, cancel := k.service.core.WithTimeout(ctx)
	defer cancel()
	seed, err := k.service.newRandomSeed()
	if err != nil {
		return failedOutcomes(err, 1)[0]
	}
	return k.runTransactions(ctx, []*fsmpb.Transaction{{Operations: ops, Seed: seed}})[0]
}

// Watch implements contract.Keyspace.
func (c *connKeyspace) Watch(ctx context.Context, db int, keys []string) ([]contract.WatchedKey, error) {
	if err := c.service.core.CheckNotMigrating(); err != nil {
		return nil, err
	}
	ctx, cancel := c.service.core.WithTimeout(ctx)
	defer cancel()
	if err := c.admitWrite(ctx); err != nil { // before the operations are built
		return nil, err
	}
	ops, err := c.encodeWatch(ctx, db, keys)
	if err != nil {
		return nil, err
	}
	out := c.runOperations(ctx, ops...)
	c.reportTransactionIncidents(contract.Transaction{Commands: []contract.Command{{Name: "watch"}}}, out)
	if out.Err != nil {
		return nil, out.Err
	}
	watches := make([]contract.WatchedKey, len(keys))
	for i, reply := range out.Replies {
		token, exists := reply.Elems[0].Int, reply.Elems[1].Int
		watches[i] = contract.WatchedKey{DB: db, Key: keys[i], Version: uint64(token), Existed: exists != 0}
	}
	return watches, nil
}

// encodeWatch returns an operation for each key.
func (k *authenticatedApp) encodeWatch(ctx context.Context, db int, keys []string) ([]*fsmpb.Operation, error) {
	if len(keys)*watchBytes > maxQuickEncodeBytes {
		release, err := k.service.processors.acquire(ctx, k.name, computesEncode)
		if err != nil {
			return nil, err
		}
		defer release()
	}
	ops := make([]*fsmpb.Operation, len(keys))
	for i, key := range keys {
		ops[i] = &fsmpb.Operation{Db: uint32(db), Name: fsm.OpWatch, Args: [][]byte{[]byte(key)}}
	}
	return ops, nil
}

// maxRemembered limits how many recently read sessions a connection tracks (connKeyspace.loaded). A web request reads
// one session, or two when it regenerates the id.
const maxRemembered = 4

func (c *connKeyspace) rememberSessionsRead(loaded []*fsmpb.LoadedSession) {
	for _, l := range loaded {
		c.loaded = slices.Insert(c.loaded[:min(len(c.loaded), maxRemembered-1)], 0, l)
	}
}
