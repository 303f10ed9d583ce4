package kv

import (
	"context"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// A log command takes further transactions of a pipeline up to these bounds.
const (
	maxBatchTransactions = 128
	maxBatchBytes        = 64 << 10
)

// connection implements session.Keyspace.
type connection struct {
	*applicationKey
	loaded []*fsmpb.LoadedSession // the session keys that it read last, newest first
}

// Clone implements session.Keyspace.
func (c *connection) Clone() session.Keyspace { return &connection{applicationKey: c.applicationKey} }

// Exec implements session.Keyspace.
func (c *connection) Exec(ctx context.Context, pipeline []session.Transaction) []session.TransactionResult {
	if len(pipeline) == 0 {
		return nil
	}
	ctx, cancel := core.LazyTimeout(ctx, c.service.config.RequestTimeout)
	defer cancel()
	outcomes := c.execClassified(ctx, pipeline)
	results := make([]session.TransactionResult, len(outcomes))
	for i, out := range outcomes {
		if errors.Is(out.Err, fsm.ErrFlushTooLarge) && isFlush(pipeline[i]) {
			out = c.flushInSteps(context.WithoutCancel(ctx), pipeline[i])
		}
		for j := range out.Replies {
			c.nameKeys(&out.Replies[j], pipeline[i].Commands[j])
		}
		c.remember(out.Loaded)
		c.reportOutcome(pipeline[i], out)
		results[i] = out.TransactionResult
	}
	return results
}

func failed(err error, n int) []fsm.Outcome {
	return slices.Repeat([]fsm.Outcome{{TransactionResult: session.TransactionResult{Err: err}}}, n)
}

// execClassified repeats exec while the application's profile changes.
func (c *connection) execClassified(ctx context.Context, pipeline []session.Transaction) []fsm.Outcome {
	for {
		outcomes := c.exec(ctx, pipeline)
		outdated := slices.IndexFunc(outcomes, func(o fsm.Outcome) bool { return errors.Is(o.Err, fsm.ErrOldGeneration) })
		switch detected, ok := errors.AsType[detectedError](outcomes[0].Err); {
		case ok:
			if err := c.service.submitClassify(ctx, detected.settings, detected.framework); err != nil {
				return failed(err, 1)
			}
		case outdated < 0 || ctx.Err() != nil:
			return outcomes
		case outdated > 0: // all later ones have the same generation
			return outcomes[:outdated]
		}
	}
}

func (c *connection) exec(ctx context.Context, pipeline []session.Transaction) []fsm.Outcome {
	e, err := c.newEncoder(c.loaded)
	if err != nil {
		return failed(err, 1)
	}
	if hasScript(pipeline[0]) {
		return c.runScripts(ctx, e, pipeline)
	}
	var batch []*fsmpb.Transaction
	for _, t := range pipeline[:min(len(pipeline), maxBatchTransactions)] {
		if hasScript(t) {
			break
		}
		tx, err := e.transaction(t)
		if err != nil && len(batch) == 0 {
			return failed(err, 1)
		} else if err != nil {
			break
		}
		if batch = append(batch, tx); e.bytes > maxBatchBytes || isFlush(t) {
			break
		}
	}
	return c.run(ctx, batch)
}

// run executes a non-empty prefix of transactions without scripts: locally as far as they change nothing, then through
// the log.
func (k *applicationKey) run(ctx context.Context, batch []*fsmpb.Transaction) (outcomes []fsm.Outcome) {
	if !k.looksLikeWrite(batch[0]) {
		nowMS, err := k.confirm(ctx)
		if err != nil {
			return failed(err, len(batch))
		}
		var done bool
		if outcomes, done = k.runLocally(batch, nowMS); done {
			return outcomes
		}
	}
	for ticket := uint64(0); ; {
		var more []fsm.Outcome
		more, ticket = k.submit(ctx, batch[len(outcomes):], ticket)
		if outcomes = append(outcomes, more...); ticket == 0 && len(outcomes) > 0 {
			return outcomes
		}
	}
}

// looksLikeWrite saves a write the read index. The state may be stale: a wrong guess costs time only.
func (k *applicationKey) looksLikeWrite(tx *fsmpb.Transaction) bool {
	mayWrite := slices.ContainsFunc(tx.Operations, func(op *fsmpb.Operation) bool {
		command := keyspace.Lookup(op.Name)
		return command == nil || command.Flags&keyspace.Write != 0
	})
	return mayWrite && k.needsLog(k.service.fsm.DryRun(k.access(k.service.log.NowMS()), tx))
}

func (k *applicationKey) needsLog(d fsm.DryRun) bool {
	if !d.NeedsLog && slices.ContainsFunc(d.Touches, func(t fsm.Touch) bool { return touchMode(t) == core.TouchSync }) {
		k.service.core.CountTouch(core.TouchSync)
		return true
	}
	return d.NeedsLog
}

func touchMode(t fsm.Touch) core.TouchMode { return core.TouchModeOf(t.Timers, t.AtMS, false) }

// runLocally runs transactions on a confirmed state. done is false if it stopped at one that needs the log.
func (k *applicationKey) runLocally(batch []*fsmpb.Transaction, nowMS int64) (outcomes []fsm.Outcome, done bool) {
	s, work := k.service, 0
	for _, tx := range batch {
		d := s.fsm.DryRun(k.access(nowMS), tx)
		if k.needsLog(d) {
			return outcomes, false
		}
		for _, t := range d.Touches {
			mode := touchMode(t)
			if s.core.CountTouch(mode); mode == core.TouchAsync {
				touch := &fsmpb.Transaction{Operations: []*fsmpb.Operation{t.Operation()}}
				s.core.SubmitTouch(t.Timers.ID, k.command(&fsmpb.Transact{Transactions: []*fsmpb.Transaction{touch}}))
			}
		}
		if outcomes, work = append(outcomes, d.Outcome), work+d.Work; work > fsm.MaxPipelineWork {
			break
		}
	}
	return outcomes, true
}

// submit sends transactions through the log and returns the outcomes of those that ran. If the next one has a
// conflict, submit waits for its turn and returns the ticket for the retry.
func (k *applicationKey) submit(
	ctx context.Context, batch []*fsmpb.Transaction, ticket uint64,
) (outcomes []fsm.Outcome, next uint64) {
	s := k.service
	result, index, err := s.core.Submit(ctx, k.command(&fsmpb.Transact{Transactions: batch, Ticket: ticket}))
	if err != nil {
		return failed(err, len(batch)), 0
	}
	for _, out := range result.GetTransact().GetOutcomes() {
		outcomes = append(outcomes, fsm.OutcomeOf(out))
	}
	next = result.GetTransact().GetTicket()
	for waiting := next != 0; waiting; index++ {
		if s.log.WaitApplied(ctx, index) != nil {
			return append(outcomes, failed(errContended(), 1)...), 0
		}
		index = s.log.Applied()
		waiting = s.fsm.MustWait(k.name, next)
	}
	return outcomes, next
}

func errContended() error {
	return session.Errorf(session.CodeOverloaded, "timed out waiting for other scripts; the command was not run")
}

// runOperations runs one transaction of the server's own operations.
func (k *applicationKey) runOperations(ctx context.Context, ops ...*fsmpb.Operation) fsm.Outcome {
	ctx, cancel := k.service.core.WithTimeout(ctx)
	defer cancel()
	seed, err := k.service.newSeed()
	if err != nil {
		return failed(err, 1)[0]
	}
	return k.run(ctx, []*fsmpb.Transaction{{Operations: ops, Seed: seed}})[0]
}

// Watch implements session.Keyspace.
func (c *connection) Watch(ctx context.Context, db int, keys []string) ([]session.Watch, error) {
	e, err := c.newEncoder(nil)
	if err != nil {
		return nil, err
	}
	watches, ops := make([]session.Watch, len(keys)), make([]*fsmpb.Operation, len(keys))
	for i, name := range keys {
		key, _ := e.key(name)
		watches[i] = session.Watch{DB: db, Key: key}
		ops[i] = &fsmpb.Operation{Db: uint32(db), Name: fsm.OpWatch, Args: [][]byte{[]byte(key)}}
	}
	out := c.runOperations(ctx, ops...)
	if c.reportOutcome(session.Transaction{Commands: []session.Command{{Name: "watch"}}}, out); out.Err != nil {
		return nil, out.Err
	}
	for i, reply := range out.Replies {
		watches[i].Version, watches[i].Existed = uint64(reply.Elems[0].Int), reply.Elems[1].Int != 0
	}
	return watches, nil
}

func isFlush(t session.Transaction) bool {
	return len(t.Commands) == 1 && len(t.Watches) == 0 &&
		(t.Commands[0].Name == "flushdb" || t.Commands[0].Name == "flushall")
}

// flushInSteps deletes sessions until the rest fits into one transaction. Each step has its own timeout.
func (k *applicationKey) flushInSteps(ctx context.Context, t session.Transaction) (out fsm.Outcome) {
	flush := t.Commands[0]
	for db, usage := range k.Application().Usage.Databases {
		// The bound ends the loop if sessions arrive as fast as they are deleted.
		for steps := usage.Keys / 256; steps > 0 && (db == flush.DB || flush.Name == "flushall"); steps-- {
			out = k.runOperations(ctx, &fsmpb.Operation{Db: uint32(db), Name: fsm.OpDeleteSessions})
			if out.Err != nil {
				return failed(session.ErrOutcomeUnknown(), 1)[0]
			} else if out.Replies[0].Int == 0 {
				break
			}
		}
	}
	if out = k.runOperations(ctx, &fsmpb.Operation{Db: uint32(flush.DB), Name: flush.Name}); out.Err != nil {
		out.Err = session.ErrOutcomeUnknown() // some sessions are deleted
	}
	return out
}

// maxRemembered bounds connection.loaded. A request reads one session, or two when it regenerates the id.
const maxRemembered = 4

func (c *connection) remember(loaded []*fsmpb.LoadedSession) {
	for _, l := range loaded {
		c.loaded = slices.Insert(c.loaded[:min(len(c.loaded), maxRemembered-1)], 0, l)
	}
}
