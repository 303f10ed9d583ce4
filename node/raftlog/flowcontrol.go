package raftlog

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// flowController holds back the leader's inbox for batching.FlowControl. It serves one Raft term, and only the leader's
// propose loop calls it.
type flowController struct {
	*batching.FlowControl
	// awaitFollowers returns when the followers have applied an index, or when ctx is done.
	awaitFollowers func(ctx context.Context, index uint64)
}

func newFlowController(
	inbox *leaderInbox, requestTimeout time.Duration, awaitFollowers func(context.Context, uint64),
) *flowController {
	return &flowController{batching.NewFlowControl(requestTimeout, inbox.hold), awaitFollowers}
}

// chargeEntry counts the batches of a proposed entry. It does not block.
func (f *flowController) chargeEntry(ctx context.Context, items []*batchSubmission) {
	for _, item := range items {
		charge := f.Charge
		if item.load.IsLong() { // or the reads at a follower would wait for a window of these
			charge = f.ChargeAndHold
		}
		charge(ctx, item.group, item.load.ReplicaWork(), func(ctx context.Context) {
			select {
			case <-item.done:
				f.awaitFollowers(ctx, item.index)
			case <-ctx.Done():
			}
		})
	}
}

// awaitFollowers waits until the responsive followers have applied the entry at index, or until ctx is done.
func (l *Log) awaitFollowers(ctx context.Context, index uint64) {
	gained := l.applyWork.takeUnreported()
	payload, err := proto.Marshal(&nodepb.WaitAppliedRequest{Index: index, GainedWorkUs: gained.Microseconds()})
	if err != nil {
		return
	}
	started := time.Now()
	var calls sync.WaitGroup
	for _, id := range l.peers.alive(l.config.Clock.Monotonic()) {
		// A follower that cannot be reached is not waited for.
		calls.Go(func() { _, _ = l.cluster.Call(ctx, id, methodWaitApplied, payload) })
	}
	calls.Wait()
	l.metrics.flowControlSeconds.Add(time.Since(started).Seconds())
}

// handleWaitApplied responds once this node has applied an entry. A node that is too far behind to be ready responds
// sooner; see catchUpPacer.
func (l *Log) handleWaitApplied(ctx context.Context, _ cluster.Identity, payload []byte) ([]byte, error) {
	var request nodepb.WaitAppliedRequest
	if err := proto.Unmarshal(payload, &request); err != nil {
		return nil, err
	}
	age, known := l.staleness.age()
	if !known {
		age = math.MaxInt64
	}
	leader := leaderProgress{index: request.Index, gainedWork: time.Duration(request.GainedWorkUs) * time.Microsecond}
	now := followerProgress{
		at: l.config.Clock.Monotonic(), applied: l.cluster.AppliedIndex(), work: l.applyWork.total(), age: age,
	}
	return nil, l.cluster.WaitApplied(ctx, l.catchUp.indexToAwait(leader, now))
}

// workMeter sums the batching.Load.ReplicaWork of the entries that this node has applied since its start. The zero
// value is ready to use. It is safe for concurrent use.
type workMeter struct{ applied, reported atomic.Int64 }

func (m *workMeter) add(load batching.Load) { m.applied.Add(int64(load.ReplicaWork())) }

func (m *workMeter) total() time.Duration { return time.Duration(m.applied.Load()) }

// takeUnreported returns the work since its previous call. Of concurrent calls, only the sum is exact.
func (m *workMeter) takeUnreported() time.Duration {
	applied := m.applied.Load()
	return time.Duration(applied - m.reported.Swap(applied))
}
