package raftlog

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// flowWindowWork is the declared work after which a group of flows waits until the followers have applied it.
	flowWindowWork = 50 * time.Millisecond
	// maxFlowSlowdown limits how far the followers slow a group down: a window lasts at most this many times its work.
	// So a group whose window takes a second or more to fill never waits, whatever happens to a follower.
	maxFlowSlowdown = 20
	// flowHoldsPerRequest is how many of the longest holds fit into the request timeout. A held batch is already sent,
	// and each node can have one waiting.
	flowHoldsPerRequest = 5
)

// flowController slows each group's expensive writes down to the speed at which the followers apply them. A commit
// waits for no follower's apply, so a follower with less processor time than the leader would otherwise fall behind
// until all requests there fail. It serves one Raft term, and only the leader's propose loop calls it.
type flowController struct {
	inbox   *leaderInbox
	maxHold time.Duration
	// awaitFollowers returns when the followers have applied an index, or when ctx is done.
	awaitFollowers func(ctx context.Context, index uint64)

	windows map[string]flowWindow // by group
	holds   sync.WaitGroup
}

// flowWindow is the work that a group has added since it last waited for the followers.
type flowWindow struct {
	opened time.Time
	work   time.Duration
}

func newFlowController(
	inbox *leaderInbox, requestTimeout time.Duration, awaitFollowers func(context.Context, uint64),
) *flowController {
	return &flowController{
		inbox: inbox, maxHold: requestTimeout / flowHoldsPerRequest, awaitFollowers: awaitFollowers,
		windows: map[string]flowWindow{},
	}
}

// charge counts the batches of a proposed entry, and holds back each group whose window is full. It does not block.
func (f *flowController) charge(ctx context.Context, items []*batchSubmission) {
	now := time.Now()
	for _, item := range items {
		window, open := f.windows[item.group]
		if !open {
			window.opened = now
		}
		window.work += item.load.Work
		if window.work < flowWindowWork {
			f.windows[item.group] = window
			continue
		}
		delete(f.windows, item.group)
		if remaining := window.work*maxFlowSlowdown - now.Sub(window.opened); remaining > 0 {
			f.holdUntilApplied(ctx, item, min(remaining, f.maxHold))
		}
	}
}

// holdUntilApplied holds back the group of a batch until the followers have applied that batch, for at most limit.
func (f *flowController) holdUntilApplied(ctx context.Context, item *batchSubmission, limit time.Duration) {
	release := f.inbox.hold(item.group)
	f.holds.Go(func() {
		defer release()
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		select {
		case <-item.done:
			f.awaitFollowers(ctx, item.index)
		case <-ctx.Done():
		}
	})
}

// wait waits until all holds have ended. They end early once the context of charge is done.
func (f *flowController) wait() { f.holds.Wait() }

// awaitFollowers waits until the responsive followers have applied the entry at index, or until ctx is done.
func (l *Log) awaitFollowers(ctx context.Context, index uint64) {
	payload, err := proto.Marshal(&nodepb.WaitAppliedRequest{Index: index})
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

// handleWaitApplied responds once this node has applied an entry. A node that is too far behind to be ready responds at
// once: it serves no requests, and may need minutes to catch up.
func (l *Log) handleWaitApplied(ctx context.Context, _ cluster.Identity, payload []byte) ([]byte, error) {
	var request nodepb.WaitAppliedRequest
	if err := proto.Unmarshal(payload, &request); err != nil {
		return nil, err
	}
	if age, known := l.staleness.age(); !known || age > l.config.RequestTimeout {
		return nil, nil
	}
	return nil, l.cluster.WaitApplied(ctx, request.Index)
}
