package raftlog

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// leader runs a node's leader duties: it keeps the cluster clock, turns batches into log entries, writes entries that
// only advance time, and sends heartbeats. Every step carries its Raft term (epoch), so a leader that was deposed
// without noticing does no harm.
type leader struct {
	log *Log

	epoch    atomic.Uint64 // Raft term in which this node leads and keeps the cluster clock; 0 = not the leader
	kick     chan struct{} // capacity 1: requests an entry that advances time past an overdue deadline
	applying chan struct{} // capacity 1: see onApplying

	heartbeats *heartbeatSender
	pacer      removalPacer  // of removals; used only by tick
	requests   atomic.Uint64 // count of read index requests and write entries
}

func newLeader(log *Log) *leader {
	return &leader{
		log: log, kick: make(chan struct{}, 1), applying: make(chan struct{}, 1), heartbeats: newHeartbeatSender(log),
	}
}

// run follows leadership changes until ctx is done.
func (l *leader) run(ctx context.Context) {
	for ctx.Err() == nil {
		_, changed := l.log.cluster.Leadership()
		if epoch, ok := l.log.cluster.LeaderEpoch(); ok {
			l.leadEpoch(ctx, epoch, changed)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// hasQueuedEntries reports whether a leader has not opened its inbox yet, or has not noticed new batches. It takes no
// lock, because it serves to detect that the leader is stuck.
func (l *leader) hasQueuedEntries() bool { return l.epoch.Load() == 0 || len(l.log.inbox.ready) > 0 }

// leadEpoch runs the leader's duties for one Raft term (epoch), until leadership changes.
func (l *leader) leadEpoch(ctx context.Context, epoch uint64, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	start, err := l.syncClock(ctx, epoch)
	if err != nil {
		return
	}
	l.log.time.beginEpoch(epoch, start)
	if !l.commitInitialLeaderTime(ctx, epoch) {
		return
	}
	l.log.inbox.openEpoch(epoch)
	l.epoch.Store(epoch)
	defer func() {
		l.epoch.Store(0)
		l.log.inbox.closeEpoch()
	}()
	l.log.logger.Info("leading", slog.Uint64("epoch", epoch), slog.Time("leader_time", time.UnixMicro(start).UTC()))

	var work sync.WaitGroup
	work.Go(func() { l.proposeLoop(ctx, epoch) })
	work.Go(func() { l.expiryTickLoop(ctx, epoch) })
	work.Go(func() { l.heartbeats.run(ctx, epoch) })
	work.Go(func() { l.followWallClocks(ctx, epoch) })
	work.Go(func() { l.log.hooks.Leading(ctx) })
	work.Wait()
}

// commitInitialLeaderTime commits an entry with the new leader's time before any read or write is served. After a long
// loss of quorum the replicated clock is stale, and readers would otherwise see sessions that expired during the
// outage.
func (l *leader) commitInitialLeaderTime(ctx context.Context, epoch uint64) bool {
	for ctx.Err() == nil {
		if l.commitLeaderTime(ctx, epoch) {
			return true
		}
		select {
		case <-time.After(retryMax):
		case <-ctx.Done():
		}
	}
	return false
}

// proposeLoop is group commit: the batches that arrive while one entry is being replicated form the next. That is
// proposed once the first is committed, so its replication overlaps with the first one's apply. Proposing it earlier
// would gain nothing, because Raft sends a follower one message at a time. At most two entries are unapplied.
func (l *leader) proposeLoop(ctx context.Context, epoch uint64) {
	flow := newFlowController(l.log.inbox, l.log.config.RequestTimeout, l.log.awaitFollowers)
	defer flow.Wait()
	var previous <-chan struct{}
	for ctx.Err() == nil {
		items := l.log.inbox.takeBatchesForNextEntry()
		if len(items) == 0 {
			awaitEither(ctx, l.log.inbox.ready, nil)
			continue
		}
		select {
		case <-l.applying: // of an earlier entry
		default:
		}
		finished := l.proposeEntry(epoch, items)
		flow.chargeEntry(ctx, items)
		if previous != nil {
			awaitEither(ctx, previous, nil)
		}
		if items[0].load.IsLong() {
			l.restAfterLongEntry(ctx, items[0].group, finished)
		} else {
			awaitEither(ctx, finished, l.applying)
		}
		previous = finished
	}
}

// awaitEither waits for one of two channels, of which the second may be nil, or for ctx.
func awaitEither(ctx context.Context, a, b <-chan struct{}) {
	select {
	case <-a:
	case <-b:
	case <-ctx.Done():
	}
}

// onApplying is called before committed entries are applied. If they only advance time, the next entry is merely
// proposed early.
func (l *leader) onApplying() {
	select {
	case l.applying <- struct{}{}:
	default:
	}
}

// maxRest limits a rest after an entry that was slow for other reasons, such as a stalled disk.
const maxRest = 250 * time.Millisecond

// restAfterLongEntry waits for an entry that is one command with more work than an entry should have. It then holds the
// command's group back for as long as that took. A request takes the state's lock several times, and would otherwise
// meet such a command each time.
func (l *leader) restAfterLongEntry(ctx context.Context, group string, finished <-chan struct{}) {
	started := time.Now()
	awaitEither(ctx, finished, nil)
	release := l.log.inbox.hold(batching.HoldGroup(group))
	time.AfterFunc(min(time.Since(started), maxRest), release)
}

// proposeEntry proposes one entry. Once its outcome is known, it completes the batches and closes the channel.
func (l *leader) proposeEntry(epoch uint64, items []*batchSubmission) <-chan struct{} {
	batches := make([][]byte, len(items))
	commands := 0
	for i, it := range items {
		batches[i] = it.takeEncoded()
		commands += it.load.Commands
	}
	finished := make(chan struct{})
	proposal, ok := l.proposeWithLeaderTime(epoch, batches)
	if !ok {
		rejectSubmissions(items)
		close(finished)
		return finished
	}
	l.requests.Add(1)
	l.log.metrics.entryCommands.Observe(float64(commands))
	started := time.Now()
	go func() {
		defer close(finished)
		select {
		case <-proposal.Done():
			l.log.metrics.commitSeconds.Observe(time.Since(started).Seconds())
		case <-l.log.stopped: // Raft may have stopped without resolving its queue
		}
		finishSubmissions(items, proposal.Err())
	}()
	return finished
}

// finishSubmissions completes the batches that the state machine has not completed when their proposal finishes. They
// are rejected only if the entry is definitely not in the log, because a rejected batch is resent under a new number.
// If the entry was ignored or its results were not delivered, the submitting node learns the outcome from the log.
func finishSubmissions(items []*batchSubmission, err error) {
	outcome := nodepb.SubmitResponse_OUTCOME_UNKNOWN
	if errors.Is(err, cluster.ErrNotLeader) {
		outcome = nodepb.SubmitResponse_OUTCOME_REJECTED
	}
	for _, it := range items {
		it.complete(outcome, 0, nil)
	}
}

// proposeWithLeaderTime proposes an entry stamped with leader time. It returns false if this node is not the leader in
// the Raft term epoch.
func (l *leader) proposeWithLeaderTime(epoch uint64, batches [][]byte) (*cluster.Proposal, bool) {
	now, ok := l.leaderTimeMS(epoch)
	if !ok {
		return nil, false
	}
	level := l.log.machine.Summary().FormatLevel // without the lock, which the previous entry's apply may hold
	return l.log.cluster.Propose(batching.AppendEncodedEntry(nil, level, now, epoch, batches)), true
}

// leaderTimeMS returns the leader's clock in Unix milliseconds, or false if this node is not the leader in the Raft
// term epoch.
func (l *leader) leaderTimeMS(epoch uint64) (ms int64, ok bool) {
	now, ok := l.log.time.now(epoch)
	current, leads := l.log.cluster.LeaderEpoch()
	return now, ok && leads && current == epoch
}

func rejectSubmissions(items []*batchSubmission) {
	for _, it := range items {
		rejectSubmission(it)
	}
}
