package raftlog

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// Internals exported for the external tests.

// Timekeeper exposes the estimate of leader time.
type Timekeeper = timekeeper

// NewTimekeeper exposes newTimekeeper.
var NewTimekeeper = newTimekeeper

// Observe, Estimate, Lead, Now and Slew expose its methods.
func (t *timekeeper) Observe(epoch uint64, us int64) { t.observe(epoch, us) }
func (t *timekeeper) Estimate() (int64, bool) {
	us, _, ok := t.estimate()
	return us, ok
}
func (t *timekeeper) Lead(epoch uint64, us int64)    { t.lead(epoch, us) }
func (t *timekeeper) Now(epoch uint64) (int64, bool) { return t.now(epoch) }
func (t *timekeeper) Slew(epoch uint64, offset int64, interval time.Duration) {
	t.slew(epoch, offset, interval)
}

// WallOffset exposes wallOffset.
var WallOffset = wallOffset

// Freshness exposes the age of a node's data.
type Freshness = freshness

// NewFreshness exposes newFreshness.
var NewFreshness = newFreshness

// Confirm and Age expose its methods.
func (f *freshness) Confirm(at time.Duration, commit uint64) { f.confirm(at, commit) }
func (f *freshness) Age() (time.Duration, bool)              { return f.age() }

// Inbox exposes the leader's side of batches.
type Inbox = inbox

// NewInbox and FinishSubmissions expose the functions of the same names.
var (
	NewInbox          = newInbox
	FinishSubmissions = finishSubmissions
)

// Open, Close, Submit, Take and Applied expose its methods.
func (b *inbox) Open(epoch uint64)                                       { b.open(epoch) }
func (b *inbox) Close()                                                  { b.close() }
func (b *inbox) Submit(from string, r *nodepb.SubmitRequest) *submission { return b.submit(from, r) }
func (b *inbox) Take() []*submission                                     { return b.take() }
func (b *inbox) Applied(epoch uint64, from string, incarnation, number, index uint64, results []*fsmpb.Result) {
	b.applied(epoch, from, incarnation, number, index, results)
}

// Outcome returns a submission's outcome, or false while it is pending.
func (i *submission) Outcome() (nodepb.SubmitResponse_Outcome, bool) {
	select {
	case <-i.done:
		return i.outcome, true
	default:
		return 0, false
	}
}

// Tracker exposes the tracking of this node's batches.
type Tracker = tracker

// NewTracker exposes newTracker.
var NewTracker = newTracker

// The outcomes of an attempt.
const (
	OutcomeCompleted = outcomeCompleted
	OutcomeNoEffect  = outcomeNoEffect
)

// Begin starts an attempt and returns its number, 0 for none, and a function that waits for its outcome.
func (t *tracker) Begin(b *batching.Batch, epoch uint64) (number uint64, decided func() outcome) {
	a := t.begin(b, epoch)
	if a == nil {
		return 0, nil
	}
	return a.number, func() outcome { <-a.decided; return a.outcome }
}

// Applied, Established, Restored and Oldest expose its methods.
func (t *tracker) Applied(number, index uint64, results []*fsmpb.Result) {
	t.applied(number, index, results)
}
func (t *tracker) Established(epoch uint64) { t.established(epoch) }
func (t *tracker) Restored()                { t.restored() }
func (t *tracker) Oldest() uint64           { return t.oldest() }

// Pacer exposes the pacing of removals.
type Pacer = pacer

// MaxPause exposes maxPause.
const MaxPause = maxPause

// NextPause exposes nextPause.
func (p *pacer) NextPause(took time.Duration, contended bool) time.Duration {
	return p.nextPause(took, contended)
}

// BatchSize exposes batchSize.
func (p *pacer) BatchSize(now time.Time) int { return p.batchSize(now) }
