package appdb

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// TransactOptions are the inputs of Transact that may differ between replicas. The state does not depend on them.
type TransactOptions struct {
	Awaited bool // a caller waits for the outcomes; otherwise the result has none
	// Lock is the state's write lock, which the caller holds. It is released while an expensive transaction computes.
	Lock sync.Locker
}

// Transact applies the transactions of a command in order, until one conflicts, one does not fit into the command's
// MaxWork, or MaxPipelineWork is exceeded.
func (t *Table) Transact(
	a *Application, c *fsmpb.Transact, options TransactOptions,
) (_ *fsmpb.TransactResult, work keyspace.Work) {
	for _, i := range c.Incidents {
		t.countIncident(a, session.IncidentKind(i.Kind), i.Detail, i.Count)
	}
	result := &fsmpb.TransactResult{}
	budget := keyspace.Work(min(cmp.Or(c.MaxWork, uint64(MaxScriptWork)), uint64(MaxScriptWork)))
	for _, tx := range c.Transactions {
		o := t.newOverlay(a, t.env.ClockMS, c.MaxValueBytes)
		o.maxWork = min(max(budget-work, 0), MaxWorkOf(tx))
		out := o.runAndCommit(tx, c.Ticket, options.Lock)
		work += o.work + o.evictionWork
		if out.Conflict {
			result.Ticket = t.reserve(a, o.accessedKeys(), c.Ticket)
			break
		}
		if errors.Is(out.Err, ErrTooMuchWork) && o.maxWork < MaxWorkOf(tx) {
			result.NeedsMoreWork = true
			break
		}
		if options.Awaited {
			result.Outcomes = append(result.Outcomes, out.toProto())
		}
		if work > MaxPipelineWork {
			break
		}
	}
	return result, work
}

func (o *overlay) runAndCommit(tx *fsmpb.Transaction, ticket uint64, lock sync.Locker) Outcome {
	out := o.runInApply(tx, lock)
	if ticket != 0 { // not before the run, or the next in the queue could start its retry without this commit
		o.t.deletePlainKey(o.app, reservationDatabase, reservationKey(ticket))
	}
	if !out.mayCommit() {
		return out
	}
	if o.mustYield(ticket) {
		return Outcome{Conflict: true}
	}
	if err := o.commit(); err != nil {
		out.TransactionResult = contract.TransactionResult{Err: err}
		return out
	}
	for _, k := range o.keys {
		if k.storesSession() && k.unparsed {
			out.Unparsed = append(out.Unparsed, &fsmpb.KeyName{Db: uint32(k.db), Name: []byte(k.name)})
		}
	}
	return out
}

// begin starts a transaction.
func (o *overlay) begin(tx *fsmpb.Transaction) {
	o.txState = txState{tx: tx}
	if tx.Generation != 0 && tx.Generation != o.app.settings.Generation {
		o.fail(ErrOldGeneration)
	}
	o.adoptScriptClock()
	o.charge(transactionCost)
}

// adoptScriptClock sets the time to the one that the transaction's scripts saw, if it has any.
func (o *overlay) adoptScriptClock() {
	if o.tx.NowMs > 0 {
		o.now = min(o.tx.NowMs, check.MaxClockMS)
	}
}

// run executes the transaction that has begun.
func (o *overlay) run() (out Outcome) {
	tx := o.tx
	out.Aborted = slices.ContainsFunc(tx.Watches, o.isWatchInvalidated)
	if out.Aborted && o.err == nil {
		return out
	}
	out.Replies = make([]keyspace.Reply, len(tx.Operations))
	for i := 0; i < len(tx.Operations) && o.err == nil; i++ {
		out.Replies[i] = o.execute(tx.Operations[i])
	}
	if len(tx.Digest) > 0 && o.err == nil {
		o.withoutLock(func() { out.Conflict = !bytes.Equal(digestReplies(out.Replies), tx.Digest) })
		out.Replies = nil
	}
	o.chargeCommit()
	if o.err != nil {
		return Outcome{TransactionResult: contract.TransactionResult{Err: o.err}}
	}
	if o.isScriptTimeStale() {
		out.Conflict = true
	}
	out.Loaded = o.loadedSessions()
	o.detachFromLargeSessions(out.Replies)
	return out
}

// detachFromLargeSessions copies replies that are a small part of the sessions that were decoded for them. An unsent
// reply is charged its own size, so it must not keep those copies in memory.
func (o *overlay) detachFromLargeSessions(replies []keyspace.Reply) {
	const negligibleBytes = 8 << 10
	if o.decodedBytes > negligibleBytes && o.decodedBytes > 2*keyspace.Array(replies...).Size() {
		cloneStrings(replies)
	}
}

func cloneStrings(replies []keyspace.Reply) {
	for i := range replies {
		replies[i].Str = strings.Clone(replies[i].Str)
		replies[i].Elems = slices.Clone(replies[i].Elems) // constant replies share theirs
		cloneStrings(replies[i].Elems)
	}
}

// maxLoaded bounds Outcome.Loaded. A request that reads more sessions than this is assumed to be listing them.
const maxLoaded = 4

func (o *overlay) loadedSessions() (all []*fsmpb.LoadedSession) {
	for _, k := range o.keys {
		if !k.read || !k.isSession || len(all) == maxLoaded {
			continue
		}
		loaded := &fsmpb.LoadedSession{Db: uint32(k.db), Fingerprint: k.fingerprint()}
		if k.session != nil {
			loaded.Seq = k.session.seq
		}
		all = append(all, loaded)
	}
	return all
}
