package raftlog

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// batchAttempt is one submission of a batch, under one number and in one epoch. Only the last three fields change.
type batchAttempt struct {
	number   uint64
	epoch    uint64
	commands batching.Commands

	unverifiable bool           // a snapshot skipped part of the log, which may have included it
	outcome      attemptOutcome // set before decided is closed, once
	decided      chan struct{}  // closed when the outcome is known
}

// attemptOutcome is the result of an attempt.
type attemptOutcome int

const (
	outcomePending   attemptOutcome = iota
	outcomeCompleted                // the commands have their results or errors
	outcomeNoEffect                 // it definitely has no effect, so the batch may be resent
)

// attemptTracker tracks this node's batches that may be in the log, and learns their outcome from the log itself.
//
// Terms never decrease along the log. Once this node applies the established entry of a later epoch, any earlier batch
// that it has not seen applied never will be, and may be resent.
type attemptTracker struct {
	mu         sync.Mutex
	epoch      uint64 // newest established epoch applied by this node
	lastNumber uint64 // last number assigned
	waiting    map[uint64]*batchAttempt
}

func newAttemptTracker() *attemptTracker { return &attemptTracker{waiting: map[uint64]*batchAttempt{}} }

// begin starts an attempt for b in epoch. It returns nil if a later epoch is known or all callers have withdrawn.
func (t *attemptTracker) begin(b *batching.Batch, epoch uint64) *batchAttempt {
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
	a := &batchAttempt{number: t.lastNumber, epoch: epoch, commands: commands, decided: make(chan struct{})}
	t.waiting[a.number] = a
	return a
}

// setOutcome sets the outcome of a unless it is already set, and returns the effective outcome.
func (t *attemptTracker) setOutcome(a *batchAttempt, f attemptOutcome) (decided attemptOutcome, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.setOutcomeLocked(a, f)
}

func (t *attemptTracker) setOutcomeLocked(a *batchAttempt, f attemptOutcome) (decided attemptOutcome, first bool) {
	if a.outcome != outcomePending {
		return a.outcome, false
	}
	a.outcome = f
	delete(t.waiting, a.number)
	close(a.decided)
	return f, true
}

// resolve completes the commands of a with their results.
func (t *attemptTracker) resolve(a *batchAttempt, index uint64, results []*fsmpb.Result) {
	if _, first := t.setOutcome(a, outcomeCompleted); first {
		a.commands.Complete(index, results)
	}
}

// fail completes the commands of a with err.
func (t *attemptTracker) fail(a *batchAttempt, err error) {
	if _, first := t.setOutcome(a, outcomeCompleted); first {
		a.commands.Fail(err)
	}
}

// oldestPendingNumber returns the lowest pending number. The leader may prune all below it.
func (t *attemptTracker) oldestPendingNumber() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	oldest := t.lastNumber + 1
	for number := range t.waiting {
		oldest = min(oldest, number)
	}
	return oldest
}

// onBatchApplied is called by the state machine for each batch of this node and incarnation.
func (t *attemptTracker) onBatchApplied(number, index uint64, results []*fsmpb.Result) {
	t.mu.Lock()
	a := t.waiting[number]
	t.mu.Unlock()
	if a != nil && len(results) == len(a.commands) {
		t.resolve(a, index, results)
	}
}

// onNewEpoch is called by the state machine when the log has reached a later epoch.
func (t *attemptTracker) onNewEpoch(epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch = max(t.epoch, epoch)
	for _, a := range t.waiting {
		switch {
		case a.epoch >= epoch:
		case a.unverifiable:
			t.setOutcomeLocked(a, outcomeCompleted)
			a.commands.Fail(session.ErrOutcomeUnknown())
		default:
			t.setOutcomeLocked(a, outcomeNoEffect)
		}
	}
}

// onRestore is called by the state machine before a snapshot replaces part of the log.
func (t *attemptTracker) onRestore() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.waiting {
		a.unverifiable = true
	}
}
