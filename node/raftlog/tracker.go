package raftlog

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// attempt is one submission of a batch, under one number and in one epoch. Only the last three fields change.
type attempt struct {
	number   uint64
	epoch    uint64
	commands batching.Commands

	unverifiable bool          // a snapshot skipped part of the log, which may have included it
	outcome      outcome       // set before decided is closed, once
	decided      chan struct{} // closed when the outcome is known
}

// outcome is the result of an attempt.
type outcome int

const (
	outcomePending   outcome = iota
	outcomeCompleted         // the commands have their results or errors
	outcomeNoEffect          // it definitely has no effect, so the batch may be resent
)

// tracker tracks this node's batches that may be in the log, and learns their outcome from the log itself.
//
// Terms never decrease along the log. Once this node applies the established entry of a later epoch, any earlier batch
// that it has not seen applied never will be, and may be resent.
type tracker struct {
	mu         sync.Mutex
	epoch      uint64 // newest established epoch applied by this node
	lastNumber uint64 // last number assigned
	waiting    map[uint64]*attempt
}

func newTracker() *tracker { return &tracker{waiting: map[uint64]*attempt{}} }

// begin starts an attempt for b in epoch. It returns nil if a later epoch is known or all callers have withdrawn.
func (t *tracker) begin(b *batching.Batch, epoch uint64) *attempt {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch < t.epoch {
		return nil
	}
	commands := b.Begin()
	if len(commands) == 0 {
		return nil
	}
	t.lastNumber++
	a := &attempt{number: t.lastNumber, epoch: epoch, commands: commands, decided: make(chan struct{})}
	t.waiting[a.number] = a
	return a
}

// decide sets the outcome of a unless it is already set, and returns the effective outcome.
func (t *tracker) decide(a *attempt, f outcome) (decided outcome, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.decideLocked(a, f)
}

func (t *tracker) decideLocked(a *attempt, f outcome) (decided outcome, first bool) {
	if a.outcome != outcomePending {
		return a.outcome, false
	}
	a.outcome = f
	delete(t.waiting, a.number)
	close(a.decided)
	return f, true
}

// resolve completes the commands of a with their results.
func (t *tracker) resolve(a *attempt, index uint64, results []*fsmpb.Result) {
	if _, first := t.decide(a, outcomeCompleted); first {
		a.commands.Complete(index, results)
	}
}

// fail completes the commands of a with err.
func (t *tracker) fail(a *attempt, err error) {
	if _, first := t.decide(a, outcomeCompleted); first {
		a.commands.Fail(err)
	}
}

// oldest returns the lowest pending number. The leader may prune all below it.
func (t *tracker) oldest() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	oldest := t.lastNumber + 1
	for number := range t.waiting {
		oldest = min(oldest, number)
	}
	return oldest
}

// applied is called by the state machine for each batch of this node and incarnation.
func (t *tracker) applied(number, index uint64, results []*fsmpb.Result) {
	t.mu.Lock()
	a := t.waiting[number]
	t.mu.Unlock()
	if a != nil && len(results) == len(a.commands) {
		t.resolve(a, index, results)
	}
}

// established is called by the state machine when the log has reached a later epoch.
func (t *tracker) established(epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch = max(t.epoch, epoch)
	for _, a := range t.waiting {
		switch {
		case a.epoch >= epoch:
		case a.unverifiable:
			t.decideLocked(a, outcomeCompleted)
			a.commands.Fail(session.ErrOutcomeUnknown())
		default:
			t.decideLocked(a, outcomeNoEffect)
		}
	}
}

// restored is called by the state machine before a snapshot replaces part of the log.
func (t *tracker) restored() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.waiting {
		a.unverifiable = true
	}
}
