package raftlog

import (
	"context"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
)

// batchSubmitAttempt is one submission of a batch, with one sequence number and to the leader of one Raft term (epoch).
// Only unverifiable, needsLocalResults and outcome change.
type batchSubmitAttempt struct {
	number   uint64
	epoch    uint64
	group    string // see batching.Batch.Group
	commands batching.Commands
	expiry   time.Time // see batching.Commands.Expiry

	unverifiable      bool                // a snapshot skipped log entries that may have held this batch
	needsLocalResults bool                // the leader cannot send them
	outcome           batchAttemptOutcome // set before pending is canceled, once

	pending    context.Context // canceled when the outcome is known
	endPending context.CancelFunc
}

// batchAttemptOutcome is the result of an attempt.
type batchAttemptOutcome int

const (
	outcomePending   batchAttemptOutcome = iota
	outcomeCompleted                     // the commands have their results or errors
	outcomeNoEffect                      // the attempt definitely has no effect, so the batch may be resent
	outcomeExpired                       // likewise, but it is too late for that
)

// batchAttemptTracker tracks this node's batches that may be in the log, and learns their outcome from the log itself.
//
// Raft terms never decrease along the log. Once this node applies the first entry of a later term's leader, any earlier
// batch that it has not seen applied never will be, and may be resent.
type batchAttemptTracker struct {
	mu         sync.Mutex
	epoch      uint64 // newest established epoch applied by this node
	lastNumber uint64 // last number assigned
	waiting    map[uint64]*batchSubmitAttempt
}

func newBatchAttemptTracker() *batchAttemptTracker {
	return &batchAttemptTracker{waiting: map[uint64]*batchSubmitAttempt{}}
}

// begin starts an attempt to submit b to the leader of the Raft term epoch. It returns nil if a later term is known or
// all callers have withdrawn their commands.
func (t *batchAttemptTracker) begin(b *batching.Batch, epoch uint64) *batchSubmitAttempt {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch < t.epoch {
		return nil
	}
	commands := b.MarkSent()
	if len(commands) == 0 {
		return nil
	}
	t.lastNumber++
	a := &batchSubmitAttempt{
		number: t.lastNumber, epoch: epoch, group: b.Group(), commands: commands, expiry: commands.Expiry(),
	}
	a.pending, a.endPending = context.WithCancel(context.Background())
	t.waiting[a.number] = a
	return a
}

// setOutcome sets the outcome of a unless it is already set, and returns the effective outcome.
func (t *batchAttemptTracker) setOutcome(
	a *batchSubmitAttempt, f batchAttemptOutcome,
) (decided batchAttemptOutcome, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.setOutcomeLocked(a, f)
}

func (t *batchAttemptTracker) setOutcomeLocked(
	a *batchSubmitAttempt, f batchAttemptOutcome,
) (decided batchAttemptOutcome, first bool) {
	if a.outcome != outcomePending {
		return a.outcome, false
	}
	a.outcome = f
	delete(t.waiting, a.number)
	a.endPending()
	return f, true
}

// resolve completes the commands of a with their results.
func (t *batchAttemptTracker) resolve(a *batchSubmitAttempt, index uint64, results []*fsmpb.Result) {
	if _, first := t.setOutcome(a, outcomeCompleted); first {
		a.commands.Complete(index, results)
	}
}

// fail completes the commands of a with err.
func (t *batchAttemptTracker) fail(a *batchSubmitAttempt, err error) {
	if _, first := t.setOutcome(a, outcomeCompleted); first {
		a.commands.Fail(err)
	}
}

// pendingBefore returns the sequence numbers of this node's pending batches that are lower than number, in any order.
func (t *batchAttemptTracker) pendingBefore(number uint64) (pending []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := range t.waiting {
		if n < number {
			pending = append(pending, n)
		}
	}
	return pending
}

// onBatchApplied is called by the state machine for each applied batch that this node submitted since it last started.
func (t *batchAttemptTracker) onBatchApplied(number, index uint64, results []*fsmpb.Result) {
	t.mu.Lock()
	a := t.waiting[number]
	t.mu.Unlock()
	if a != nil && len(results) == len(a.commands) {
		t.resolve(a, index, results)
	}
}

// onNewEpoch is called by the state machine when the log reaches a later Raft term (epoch).
func (t *batchAttemptTracker) onNewEpoch(epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch = max(t.epoch, epoch)
	for _, a := range t.waiting {
		switch {
		case a.epoch >= epoch:
		case a.unverifiable:
			t.giveUpLocked(a)
		default:
			t.setOutcomeLocked(a, outcomeNoEffect)
		}
	}
}

// onRestore is called by the state machine before a snapshot replaces part of the log.
func (t *batchAttemptTracker) onRestore() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.waiting {
		a.unverifiable = true
		if a.needsLocalResults {
			t.giveUpLocked(a)
		}
	}
}

// requireLocalResults records that only this node's own log can complete a. If a snapshot skips entries, a then fails,
// or it would hold up its group until the next election.
func (t *batchAttemptTracker) requireLocalResults(a *batchSubmitAttempt) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a.needsLocalResults = true
	if a.unverifiable {
		t.giveUpLocked(a)
	}
}

// giveUpLocked completes a pending attempt with an unknown outcome.
func (t *batchAttemptTracker) giveUpLocked(a *batchSubmitAttempt) {
	if _, first := t.setOutcomeLocked(a, outcomeCompleted); first {
		a.commands.Fail(contract.ErrOutcomeUnknown())
	}
}
