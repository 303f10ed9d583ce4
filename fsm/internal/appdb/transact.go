package appdb

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// MaxPipelineWork is the work in bytes after which the rest of a pipeline is left for another call.
const MaxPipelineWork = 1 << 20

// Transact applies the transactions of a command in order, until one conflicts or MaxPipelineWork is exceeded. The
// result has their outcomes only if awaited is set.
func (t *Table) Transact(a *Application, c *fsmpb.Transact, awaited bool) *fsmpb.TransactResult {
	for _, i := range c.Incidents {
		t.countIncident(a, session.IncidentKind(i.Kind), i.Detail, i.Count)
	}
	if c.Ticket != 0 {
		t.deletePlainKey(a, reservationDatabase, reservationKey(c.Ticket))
	}
	result := &fsmpb.TransactResult{}
	work := 0
	for _, tx := range c.Transactions {
		o := t.newOverlay(a, t.env.ClockMS, c.MaxValueBytes)
		out := o.run(tx)
		mayCommit := out.Err == nil && !out.Aborted
		if out.Conflict || (mayCommit && o.mustYield(c.Ticket)) {
			result.Ticket = t.reserve(a, o.accessedKeys(), c.Ticket)
			break
		}
		if mayCommit {
			if err := o.commit(); err != nil {
				out.TransactionResult = contract.TransactionResult{Err: err}
			}
		}
		if awaited {
			result.Outcomes = append(result.Outcomes, out.toProto())
		}
		work += o.work
		if work > MaxPipelineWork {
			break
		}
	}
	return result
}

// run executes a transaction on the overlay.
func (o *overlay) run(tx *fsmpb.Transaction) (out Outcome) {
	o.txState = txState{tx: tx}
	if tx.Generation != 0 && tx.Generation != o.app.settings.Generation {
		o.fail(ErrOldGeneration)
	}
	if tx.NowMs > 0 {
		o.now = min(tx.NowMs, check.MaxClockMS)
	}
	out.Aborted = slices.ContainsFunc(tx.Watches, o.isWatchInvalidated)
	if out.Aborted && o.err == nil {
		return out
	}
	out.Replies = make([]keyspace.Reply, len(tx.Operations))
	for i, op := range tx.Operations {
		out.Replies[i] = o.execute(op)
	}
	if o.err != nil {
		return Outcome{TransactionResult: contract.TransactionResult{Err: o.err}}
	}
	if len(tx.Digest) > 0 {
		out.Conflict = !bytes.Equal(digestReplies(out.Replies), tx.Digest)
		out.Replies = nil
	}
	if o.isScriptTimeStale() {
		out.Conflict = true
	}
	out.HiddenPattern = o.hiddenPattern
	out.Loaded = o.loadedSessions()
	return out
}

// maxLoaded bounds Outcome.Loaded. A request that reads more sessions than this is assumed to be listing them.
const maxLoaded = 4

func (o *overlay) loadedSessions() (all []*fsmpb.LoadedSession) {
	for _, k := range o.keys {
		if !k.read || !k.isSession || len(all) == maxLoaded {
			continue
		}
		loaded := &fsmpb.LoadedSession{Db: uint32(k.db), Fingerprint: KeyFingerprint(k.hash)}
		if k.session != nil {
			loaded.Seq = k.session.seq
		}
		all = append(all, loaded)
	}
	return all
}
