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
	ctx, cancel := context.WithTimeout(ctx, c.service.config.RequestTimeout)
	defer cancel()
	outcomes := c.execRetryingOnProfileChange(ctx, pipeline)
	results := make([]contract.TransactionResult, len(outcomes))
	for i, out := range outcomes {
		if errors.Is(out.Err, fsm.ErrFlushTooLarge) && isFlushDBOrFlushAll(pipeline[i]) {
			out = c.flushDBInBatches(context.WithoutCancel(ctx), pipeline[i])
		}
		for j := range out.Replies {
			c.decodeKeyNamesInReply(&out.Replies[j], pipeline[i].Commands[j])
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

// execRetryingOnProfileChange repeats exec while the application's profile changes.
func (c *connKeyspace) execRetryingOnProfileChange(
	ctx context.Context, pipeline []contract.Transaction,
) []fsm.TxOutcome {
	for {
		outcomes := c.exec(ctx, pipeline)
		outdated := slices.IndexFunc(outcomes, func(o fsm.TxOutcome) bool { return errors.Is(o.Err, fsm.ErrOldGeneration) })
		switch detected, ok := errors.AsType[frameworkDetectedError](outcomes[0].Err); {
		case ok:
			if err := c.service.submitFrameworkClassification(ctx, detected.settings, detected.framework); err != nil {
				return failedOutcomes(err, 1)
			}
		case outdated < 0 || ctx.Err() != nil:
			return outcomes
		case outdated > 0: // all later ones have the same generation
			return outcomes[:outdated]
		}
	}
}

func (c *connKeyspace) exec(ctx context.Context, pipeline []contract.Transaction) []fsm.TxOutcome {
	e, err := c.newEncoder(c.loaded)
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
	var batch []*fsmpb.Transaction
	for _, t := range pipeline[:min(len(pipeline), maxBatchTransactions)] {
		if hasScript(t) {
			break
		}
		tx, err := e.encodeTransaction(t)
		if err != nil && len(batch) == 0 {
			return failedOutcomes(err, 1)
		} else if err != nil {
			break
		}
		batch = append(batch, tx)
		if e.bytes > maxBatchBytes || isFlushDBOrFlushAll(t) {
			break
		}
	}
	return c.runTransactions(ctx, batch)
}

// runTransactions executes a non-empty prefix of transactions without scripts: locally as far as they change nothing,
// then through the log.
func (k *authenticatedApp) runTransactions(ctx context.Context, batch []*fsmpb.Transaction) []fsm.TxOutcome {
	outcomes, next := k.runUnconfirmed(batch)
	if next == stepReturn {
		return outcomes
	}
	if next == stepConfirm {
		rest := batch[len(outcomes):]
		nowMS, err := k.awaitLinearizableRead(ctx)
		if err != nil {
			return append(outcomes, failedOutcomes(err, len(rest))...)
		}
		more, done := k.runLocally(rest, nowMS)
		outcomes = append(outcomes, more...)
		if done {
			return outcomes
		}
	}
	for ticket := uint64(0); ; {
		var more []fsm.TxOutcome
		more, ticket = k.submitTransactions(ctx, batch[len(outcomes):], ticket)
		outcomes = append(outcomes, more...)
		if ticket == 0 && len(outcomes) > 0 {
			return outcomes
		}
	}
}

// step is what a batch needs after runUnconfirmed.
type step int

const (
	stepReturn  step = iota // nothing
	stepConfirm             // a read index
	stepSubmit              // the log
)

// runUnconfirmed runs the leading pure touches that can rest on a recent read, and saves a write the read index. The
// state may be stale: taking a transaction for a write, or not, costs time only.
func (k *authenticatedApp) runUnconfirmed(batch []*fsmpb.Transaction) (outcomes []fsm.TxOutcome, next step) {
	s, work := k.service, 0
	for _, tx := range batch {
		if !mayWrite(tx) {
			return outcomes, stepConfirm
		}
		hasOwnWrites := s.log.AppliedIndex() >= s.lastWrite.Load() // before the state is read
		d := k.dryRun(tx, s.log.NowMS())
		switch {
		case s.needsReplication(d):
			return outcomes, stepSubmit
		case !hasOwnWrites || !isPureTouch(tx, d) || !s.recentReads.has(d.Touches[0].Seq, s.core.NowMS()):
			return outcomes, stepConfirm
		case !s.queueTouches(d):
			return outcomes, stepSubmit
		}
		if outcomes, work = append(outcomes, d.Outcome), work+d.Work; work > fsm.MaxPipelineWork {
			break
		}
	}
	return outcomes, stepReturn
}

func mayWrite(tx *fsmpb.Transaction) bool {
	return slices.ContainsFunc(tx.Operations, func(op *fsmpb.Operation) bool {
		command := keyspace.Lookup(op.Name)
		return command == nil || command.Flags&keyspace.Write != 0
	})
}

// runLocally runs transactions on a state that was confirmed at nowMS. done is false if it stopped at one that needs
// the log.
func (k *authenticatedApp) runLocally(batch []*fsmpb.Transaction, nowMS int64) (outcomes []fsm.TxOutcome, done bool) {
	s, work := k.service, 0
	for _, tx := range batch {
		d := k.dryRun(tx, nowMS)
		if s.needsReplication(d) || !s.queueTouches(d) {
			return outcomes, false
		}
		s.recentReads.add(d.Loaded, nowMS)
		if outcomes, work = append(outcomes, d.Outcome), work+d.Work; work > fsm.MaxPipelineWork {
			break
		}
	}
	return outcomes, true
}

// submitTransactions sends transactions through the log and returns the outcomes of those that ran. If one conflicts
// with a concurrent write, the state machine reserves its keys under a ticket. submitTransactions then waits until no
// earlier reservation blocks that ticket, and returns it for the retry.
func (k *authenticatedApp) submitTransactions(
	ctx context.Context, batch []*fsmpb.Transaction, ticket uint64,
) (outcomes []fsm.TxOutcome, next uint64) {
	s := k.service
	if slices.ContainsFunc(batch, repliesWithOnlyCopy) {
		ctx = batching.WithOutcomeWait(ctx, onlyCopyWait)
	}
	result, index, err := s.core.Submit(ctx, k.transactCommand(&fsmpb.Transact{Transactions: batch, Ticket: ticket}))
	if len(batch) > 1 && errors.Is(err, contract.ErrNoSpace) { // a deletion must not fail with the writes around it
		return k.submitTransactions(ctx, batch[:1], ticket)
	}
	if err != nil {
		return failedOutcomes(err, len(batch)), 0
	}
	s.noteWrite(index)
	for _, out := range result.GetTransact().GetOutcomes() {
		outcomes = append(outcomes, fsm.TxOutcomeFromProto(out))
	}
	next = result.GetTransact().GetTicket()
	for waiting := next != 0; waiting; index++ {
		if s.log.WaitApplied(ctx, index) != nil {
			return append(outcomes, failedOutcomes(errTooManyScripts(), 1)...), 0
		}
		index = s.log.AppliedIndex()
		waiting = s.fsm.IsKeyReservationBlocked(k.name, next)
	}
	return outcomes, next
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
	e, err := c.newEncoder(nil)
	if err != nil {
		return nil, err
	}
	watches, ops := make([]contract.WatchedKey, len(keys)), make([]*fsmpb.Operation, len(keys))
	for i, name := range keys {
		key, _ := e.encodeKey(name)
		watches[i] = contract.WatchedKey{DB: db, Key: key}
		ops[i] = &fsmpb.Operation{Db: uint32(db), Name: fsm.OpWatch, Args: [][]byte{[]byte(key)}}
	}
	out := c.runOperations(ctx, ops...)
	c.reportTransactionIncidents(contract.Transaction{Commands: []contract.Command{{Name: "watch"}}}, out)
	if out.Err != nil {
		return nil, out.Err
	}
	for i, reply := range out.Replies {
		watches[i].Version, watches[i].Existed = uint64(reply.Elems[0].Int), reply.Elems[1].Int != 0
	}
	return watches, nil
}

func isFlushDBOrFlushAll(t contract.Transaction) bool {
	return len(t.Commands) == 1 && len(t.Watches) == 0 &&
		(t.Commands[0].Name == "flushdb" || t.Commands[0].Name == "flushall")
}

// flushDBInBatches runs FLUSHDB or FLUSHALL by deleting sessions in steps, until the rest fits into one transaction.
// Each step has its own timeout.
func (k *authenticatedApp) flushDBInBatches(ctx context.Context, t contract.Transaction) (out fsm.TxOutcome) {
	flush := t.Commands[0]
	for db, usage := range k.Application().Usage.Databases {
		// The bound ends the loop if sessions arrive as fast as they are deleted.
		for steps := usage.Keys / 256; steps > 0 && (db == flush.DB || flush.Name == "flushall"); steps-- {
			out = k.runOperations(ctx, &fsmpb.Operation{Db: uint32(db), Name: fsm.OpDeleteSessions})
			if out.Err != nil {
				return failedOutcomes(contract.ErrOutcomeUnknown(), 1)[0]
			} else if out.Replies[0].Int == 0 {
				break
			}
		}
	}
	if out = k.runOperations(ctx, &fsmpb.Operation{Db: uint32(flush.DB), Name: flush.Name}); out.Err != nil {
		out.Err = contract.ErrOutcomeUnknown() // some sessions are deleted
	}
	return out
}

// maxRemembered limits how many recently read sessions a connection tracks (connKeyspace.loaded). A web request reads
// one session, or two when it regenerates the id.
const maxRemembered = 4

func (c *connKeyspace) rememberSessionsRead(loaded []*fsmpb.LoadedSession) {
	for _, l := range loaded {
		c.loaded = slices.Insert(c.loaded[:min(len(c.loaded), maxRemembered-1)], 0, l)
	}
}
