package kv

import (
	"context"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// needsBulkDeletion reports whether t is a deletion that err has rejected as too large for one transaction.
func needsBulkDeletion(t contract.Transaction, err error) bool {
	isTooLarge := errors.Is(err, fsm.ErrFlushTooLarge) || errors.Is(err, fsm.ErrTooMuchWork)
	return isTooLarge && (isFlushDBOrFlushAll(t) || isLargeDel(t))
}

// deleteInBatches runs such a deletion in several transactions, because session libraries clear their store with one
// command.
func (c *connKeyspace) deleteInBatches(ctx context.Context, t contract.Transaction) fsm.TxOutcome {
	if isFlushDBOrFlushAll(t) {
		return c.flushDBInBatches(ctx, t)
	}
	return c.delInBatches(ctx, t.Commands[0])
}

// keysPerDel is the number of keys that one step of a large DEL removes: about 5 ms of work if they are sessions.
const keysPerDel = 512

func isLargeDel(t contract.Transaction) bool {
	if len(t.Commands) != 1 || len(t.Watches) > 0 {
		return false
	}
	c := t.Commands[0]
	return keyspace.IsDeletion(c.Name) && len(c.Args) > keysPerDel
}

// delInBatches runs DEL or UNLINK in steps, each with its own timeout.
func (c *connKeyspace) delInBatches(ctx context.Context, del contract.Command) (out fsm.TxOutcome) {
	var deleted int64
	for keys := range slices.Chunk(del.Args, keysPerDel) {
		step := contract.Transaction{Commands: []contract.Command{{DB: del.DB, Name: del.Name, Args: keys}}}
		result := c.Exec(ctx, []contract.Transaction{step})[0]
		if result.Err != nil {
			return failedOutcomes(contract.ErrOutcomeUnknown(), 1)[0] // some keys may be deleted
		}
		deleted += result.Replies[0].Int
	}
	out.Replies = []keyspace.Reply{keyspace.Int(deleted)}
	return out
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
