package raftlog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// Internals exported for the external tests.

// LeaderTimeClock exposes the estimate of leader time.
type LeaderTimeClock = leaderTimeClock

// NewLeaderTimeClock exposes newLeaderTimeClock.
var NewLeaderTimeClock = newLeaderTimeClock

// Observe, Estimate, Lead, Now and Slew expose its methods.
func (t *leaderTimeClock) Observe(epoch uint64, us int64) { t.observeLeaderTime(epoch, us) }
func (t *leaderTimeClock) Estimate() (int64, bool) {
	us, _, ok := t.estimate()
	return us, ok
}
func (t *leaderTimeClock) Lead(epoch uint64, us int64)    { t.beginEpoch(epoch, us) }
func (t *leaderTimeClock) Now(epoch uint64) (int64, bool) { return t.now(epoch) }
func (t *leaderTimeClock) Slew(epoch uint64, offset int64, interval time.Duration) {
	t.slew(epoch, offset, interval)
}

// WallLead exposes wallReading.lead, in µs.
func WallLead(wall, from, to int64) int64 { return wallReading{wall, from, to}.lead(0).Microseconds() }

// MajorityLead exposes majorityLead.
var MajorityLead = majorityLead

// StalenessTracker exposes the age of a node's data.
type StalenessTracker = stalenessTracker

// NewStalenessTracker exposes newStalenessTracker.
var NewStalenessTracker = newStalenessTracker

// Confirm and Staleness expose its methods.
func (t *stalenessTracker) Confirm(at time.Duration, commit uint64) {
	t.recordLeaderCommitIndex(at, commit)
}
func (t *stalenessTracker) Staleness() (time.Duration, bool) { return t.age() }

// Inbox exposes the leader's side of batches.
type Inbox = leaderInbox

// NewInbox and FinishSubmissions expose the functions of the same names.
var (
	NewInbox          = newLeaderInbox
	FinishSubmissions = finishSubmissions
)

// Open, Close, Hold, Ready, Submit, Take and Applied expose its methods.
func (in *leaderInbox) Hold(group string) (release func()) { return in.hold(group) }
func (in *leaderInbox) Ready() <-chan struct{}             { return in.ready }
func (in *leaderInbox) Open(epoch uint64)                  { in.openEpoch(epoch) }
func (in *leaderInbox) Close()                             { in.closeEpoch() }
func (in *leaderInbox) Submit(from string, r *nodepb.SubmitRequest) *batchSubmission {
	return in.submit(from, r)
}
func (in *leaderInbox) Take() []*batchSubmission { return in.takeBatchesForNextEntry() }
func (in *leaderInbox) Applied(epoch uint64, from string, incarnation, number, index uint64, results []*fsmpb.Result) {
	in.onBatchApplied(epoch, from, incarnation, number, index, results)
}

// Records returns the number of an origin's deduplication records.
func (in *leaderInbox) Records(origin string) int { return len(in.origins[origin].items) }

// Outcome returns a submission's outcome, or false while it is pending.
func (s *batchSubmission) Outcome() (nodepb.SubmitResponse_Outcome, bool) {
	select {
	case <-s.done:
		return s.outcome, true
	default:
		return 0, false
	}
}

// TakeEncoded and HasLargeResults expose the methods of the same names.
func (s *batchSubmission) TakeEncoded() []byte   { return s.takeEncoded() }
func (s *batchSubmission) HasLargeResults() bool { return s.hasLargeResults() }

// FlowController exposes the flow control of expensive writes.
type FlowController = flowController

// NewFlowController exposes newFlowController.
var NewFlowController = newFlowController

// ChargeEntry exposes chargeEntry.
func (f *flowController) ChargeEntry(ctx context.Context, items []*batchSubmission) {
	f.chargeEntry(ctx, items)
}

// CatchUpPacer exposes the flow control for a follower that is catching up.
type CatchUpPacer = catchUpPacer

// NewCatchUpPacer returns the pacer of a node with the given request timeout.
func NewCatchUpPacer(maxAge time.Duration) *CatchUpPacer { return &catchUpPacer{maxAge: maxAge} }

// CatchUpState exposes leaderProgress and followerProgress.
type CatchUpState struct {
	Now, Age                time.Duration
	Index, Applied          uint64
	GainedWork, AppliedWork time.Duration
}

// IndexToAwait exposes indexToAwait.
func (p *catchUpPacer) IndexToAwait(s CatchUpState) uint64 {
	follower := followerProgress{at: s.Now, applied: s.Applied, work: s.AppliedWork, age: s.Age}
	return p.indexToAwait(leaderProgress{index: s.Index, gainedWork: s.GainedWork}, follower)
}

// Tracker exposes the tracking of this node's batches.
type Tracker = batchAttemptTracker

// NewTracker exposes newBatchAttemptTracker.
var NewTracker = newBatchAttemptTracker

// The outcomes of an attempt.
const (
	OutcomeCompleted = outcomeCompleted
	OutcomeNoEffect  = outcomeNoEffect
)

// Begin starts an attempt and returns its number, 0 for none, and a function that waits for its outcome.
func (t *batchAttemptTracker) Begin(
	b *batching.Batch, epoch uint64,
) (number uint64, decided func() batchAttemptOutcome) {
	a := t.begin(b, epoch)
	if a == nil {
		return 0, nil
	}
	return a.number, func() batchAttemptOutcome { <-a.pending.Done(); return a.outcome }
}

// Applied, Established, Restored and PendingBefore expose its methods.
func (t *batchAttemptTracker) Applied(number, index uint64, results []*fsmpb.Result) {
	t.onBatchApplied(number, index, results)
}
func (t *batchAttemptTracker) Established(epoch uint64)             { t.onNewEpoch(epoch) }
func (t *batchAttemptTracker) Restored()                            { t.onRestore() }
func (t *batchAttemptTracker) PendingBefore(number uint64) []uint64 { return t.pendingBefore(number) }

// RequireLocalResults exposes requireLocalResults.
func (t *batchAttemptTracker) RequireLocalResults(number uint64) {
	t.requireLocalResults(t.waiting[number])
}

// Pacer exposes the pacing of removals.
type Pacer = removalPacer

// MaxPause exposes maxPause.
const MaxPause = maxPause

// NextPause exposes nextPause.
func (p *removalPacer) NextPause(took time.Duration, contended bool) time.Duration {
	return p.nextPause(took, contended)
}

// BatchSize exposes batchSize.
func (p *removalPacer) BatchSize(now time.Time) int { return p.batchSize(now) }

// SnapshotOf returns the snapshot that a log with these hooks passes to Raft.
func SnapshotOf(m *fsm.Machine, hooks Hooks) (cluster.Snapshot, error) {
	return (&clusterFSM{log: &Log{hooks: hooks}, fsm: m}).Snapshot()
}
