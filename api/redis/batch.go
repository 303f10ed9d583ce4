package redis

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// ImportName is the client name (CLIENT SETNAME) of `hydrastore import`. It sets [contract.Transaction.Imported].
const ImportName = "hydrastore-import"

// maxBatchBytes is the charged memory at which a batch is executed.
const maxBatchBytes = 512 << 10

// maxReplyDelay is how long replies wait for the rest of their batch, far below the read timeouts of clients.
const maxReplyDelay = 100 * time.Millisecond

// pipelineBatch is the part of a pipeline that awaits execution.
type pipelineBatch struct {
	pending      []pendingReply
	transactions []contract.Transaction // one for each reply that needs the keyspace
	held         int
	overBudget   bool // a reply could not be charged
}

func (b *pipelineBatch) isFull() bool {
	return b.overBudget || b.held >= maxBatchBytes
}

// pendingReply produces one reply.
type pendingReply struct {
	request
	kind   pendingReplyKind
	remote bool
	reply  keyspace.Reply // of replyKnown
	err    error
	queued []request // of replyOfExec
}

type pendingReplyKind uint8

const (
	replyKnown pendingReplyKind = iota // the reply or error is known
	replyOfCommand
	replyOfExec
)

// pendingReplyBytes is the charge for a command in a batch, besides its words: its entries in slices that double, and
// either an error text, or its encoded transaction and result.
const pendingReplyBytes = 1 << 10

func (c *conn) addPendingReply(p pendingReply, t contract.Transaction) {
	if c.account.reserve(pendingReplyBytes, buffering) {
		c.batch.held += pendingReplyBytes
	} else {
		c.batch.overBudget = true
	}
	if p.remote = len(t.Commands)+len(t.Watches) > 0; p.remote {
		t.Imported = c.client.name == ImportName
		c.batch.transactions = append(c.batch.transactions, t)
	}
	c.batch.pending = append(c.batch.pending, p)
	c.batch.held += p.held
}

// enqueueReadyReply sends a reply or an error after the replies to all earlier commands.
func (c *conn) enqueueReadyReply(r request, reply keyspace.Reply, err error) {
	c.addPendingReply(pendingReply{request: r, reply: reply, err: err}, contract.Transaction{})
}

// enqueueCommand adds a command outside MULTI.
func (c *conn) enqueueCommand(r request) {
	commands := r.appendKeyspaceCommands(nil, c.client.db)
	c.addPendingReply(pendingReply{request: r, kind: replyOfCommand}, contract.Transaction{Commands: commands})
	if r.command.run != nil { // a connection command may change how the next command is parsed and executed
		c.executeBatch()
	}
}

// appendKeyspaceCommands appends the commands that the service executes for r, and sets r.count.
func (r *request) appendKeyspaceCommands(commands []contract.Command, db int) []contract.Command {
	before := len(commands)
	if r.command.run == nil {
		commands = append(commands, contract.Command{DB: db, Name: r.command.name, Args: r.args})
	} else if r.command.prepare != nil {
		commands = append(commands, r.command.prepare(r.args)...)
	}
	r.count = len(commands) - before
	return commands
}

func (c *conn) executeBatch() {
	c.endTurn()
	if len(c.batch.pending) == 0 {
		return
	}
	start, b := time.Now(), c.batch
	app := c.app // a revocation of the key clears c.app
	for pending, transactions := b.pending, b.transactions; len(pending) > 0 && c.canSendReplies(); {
		began := time.Now()
		results := c.execFirstTransactions(transactions)
		took := time.Since(began)
		if app != nil {
			app.batchNanoseconds.Add(took.Nanoseconds())
		}
		transactions = transactions[len(results):]
		c.pipeline.removeRejected(pending, results)
		size := 0
		for _, result := range results {
			size += keyspace.Array(result.Replies...).Size()
		}
		c.withReplyMemoryReserved(size, func() { pending = c.sendPendingReplies(pending, results, took) })
		if len(pending) > 0 && time.Since(start) > maxReplyDelay {
			c.out.Flush()
		}
		if len(transactions) > 0 { // a rejection does not block, so thousands of connections could repeat this at once
			c.awaitIOTurn()
		}
	}
	c.account.release(b.held)
	c.batch = pipelineBatch{pending: resetSlice(b.pending), transactions: resetSlice(b.transactions)}
	if b.overBudget { // the write buffer is not charged, and the next batch may wait
		c.out.Flush()
	}
	c.server.metrics.duration.Observe(time.Since(start).Seconds())
}

// resetSlice empties a slice. It keeps the backing array only if it is small, so that idle connections hold little
// memory.
func resetSlice[T any](s []T) []T {
	if cap(s) > 20 {
		return nil
	}
	clear(s)
	return s[:0]
}

// execFirstTransactions executes the transactions, or only the first few of them, and returns the results of those
// executed.
func (c *conn) execFirstTransactions(transactions []contract.Transaction) []contract.TransactionResult {
	if len(transactions) == 0 || c.keyspace == nil {
		return slices.Repeat([]contract.TransactionResult{{Err: errNoAuth}}, len(transactions))
	}
	results := c.keyspace.Exec(c.requestContext(), transactions)
	if last := results[len(results)-1:]; session.CodeOf(last[0].Err) == session.CodeNoQuorum {
		// Without a quorum, fail the remaining transactions too. Otherwise each would wait for its own timeout.
		return append(results, slices.Repeat(last, len(transactions)-len(results))...)
	}
	return results
}

// withReplyMemoryReserved charges size bytes of replies to the connection's memory budget while send writes them. The
// commands have already run and cannot be rejected, so if the budget is exceeded, the client instead gets only a tenth
// of the write timeout to read all replies. While the application's other such replies exceed half of the budget, it
// gets only stallDelay.
func (c *conn) withReplyMemoryReserved(size int, send func()) {
	if c.account.reserve(size, buffering) {
		defer c.account.release(size)
		send()
		return
	}
	t, app := &c.transport, c.app
	if app == nil || t.isOverBudget() {
		send()
		return
	}
	timeout := t.writeTimeout / 10
	if others := app.overdraft.Add(int64(size)) - int64(size); others > c.server.budget.max/2 {
		timeout = stallDelay
	}
	defer app.overdraft.Add(-int64(size))
	t.writeBy = time.Now().Add(timeout)
	send()
	t.writeBy = time.Time{}
	if errors.Is(t.writeErr, os.ErrDeadlineExceeded) {
		c.server.metrics.quotaExceeded.WithLabelValues(app.name, quotaReplies).Inc()
	}
}

// sendPendingReplies sends the replies of the batched commands for which there are results, and returns the
// remaining ones. took is the time in which all results were produced.
func (c *conn) sendPendingReplies(
	pending []pendingReply, results []contract.TransactionResult, took time.Duration,
) []pendingReply {
	for ; len(pending) > 0 && c.canSendReplies(); pending = pending[1:] {
		p := &pending[0]
		result := contract.TransactionResult{Err: p.err}
		if p.remote {
			if len(results) == 0 {
				break
			}
			result, results = results[0], results[1:]
			p.took = took
		}
		switch {
		case result.Err != nil || p.kind == replyKnown:
			c.pipeline.recordSwitches(result.Err, p.queued...)
			c.sendReply(p.request, p.reply, result.Err)
		case result.Aborted:
			c.sendReply(p.request, keyspace.Reply{Kind: keyspace.KindNullArray}, nil)
		case p.kind == replyOfCommand:
			c.sendReplyFromResults(p.request, result.Replies)
		default:
			c.countCommand(p.request, false)
			c.out.WriteArrayHeader(len(p.queued))
			for _, r := range p.queued {
				r.took = p.took
				c.sendReplyFromResults(r, result.Replies[:r.count])
				result.Replies = result.Replies[r.count:]
			}
		}
	}
	return pending
}

func (c *conn) sendReplyFromResults(r request, replies []keyspace.Reply) {
	switch err := firstError(replies); {
	case r.command.run == nil:
		c.sendReply(r, replies[0], nil)
	case err != nil:
		c.sendReply(r, keyspace.Reply{}, err)
	case c.keyspace == nil && r.command.flags&beforeAuth == 0: // revoked earlier in the batch
		c.sendReply(r, keyspace.Reply{}, errNoAuth)
	case c.transport.checkWritable() != nil: // skip the command, so that its transaction releases its replies
	default:
		r.prepared = replies
		began := time.Now()
		reply, err := c.runConnectionCommand(r)
		r.took += time.Since(began)
		c.pipeline.recordSwitches(err, r)
		c.withReplyMemoryReserved(reply.Size(), func() { c.sendReply(r, reply, err) })
	}
}

func (c *conn) runConnectionCommand(r request) (keyspace.Reply, error) {
	c.chargeOutput(connectionCommandBytes)
	if r.command.flags&buildsReport != 0 {
		return c.buildReport(r)
	}
	return r.command.run(c, r)
}

// buildReport waits for its slots, unless its transaction holds replies beyond the budget. It then needs free ones.
func (c *conn) buildReport(r request) (keyspace.Reply, error) {
	ctx, cancel := context.WithCancel(c.requestContext())
	defer cancel()
	if c.transport.isOverBudget() {
		cancel()
	}
	releaseProcessor, err := c.keyspace.AcquireProcessor(ctx)
	if err != nil {
		return keyspace.Reply{}, err
	}
	defer releaseProcessor()
	releaseSlot, err := c.server.reportSlots.Acquire(ctx, c.app.name)
	if err != nil {
		return keyspace.Reply{}, err
	}
	defer releaseSlot()
	return r.command.run(c, r)
}

// sendReply writes the reply, or the error if there is one.
func (c *conn) sendReply(r request, reply keyspace.Reply, err error) {
	if err != nil {
		c.shed.recordFailure(r, err)
		c.pipeline.removeIfRejected(&r, err)
		c.sendError(err)
	} else {
		c.out.WriteReply(reply)
	}
	c.countCommand(r, err != nil || reply.Kind == keyspace.KindError)
}

// countCommand adds a request that has got its reply to the metrics, the statistics and the slow log.
func (c *conn) countCommand(r request, failed bool) {
	if r.command == nil || c.app == nil {
		return
	}
	result := "ok"
	if failed {
		result = "error"
	}
	c.server.metrics.commands.WithLabelValues(r.command.name, result).Inc()
	c.app.commands.Add(1)
	c.app.stats.count(r, failed)
	c.logIfSlow(r)
}

// runTransaction executes one transaction, and turns an error reply into an error.
func runTransaction(ctx context.Context, k contract.Keyspace, commands ...contract.Command) ([]keyspace.Reply, error) {
	result := k.Exec(ctx, []contract.Transaction{{Commands: commands}})[0]
	if result.Err != nil {
		return nil, result.Err
	}
	return result.Replies, firstError(result.Replies)
}

func firstError(replies []keyspace.Reply) error {
	for _, r := range replies {
		if r.Kind == keyspace.KindError {
			return keyspace.Error(r.Str)
		}
	}
	return nil
}

func systemDBCommand(name string, args ...string) contract.Command {
	return contract.Command{DB: keyspace.SystemDatabase, Name: name, Args: args}
}
