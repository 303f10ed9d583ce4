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

// leader is what a node does while it leads: keep time, turn batches into log entries, tick, and send heartbeats. Every
// step names the epoch that it belongs to, so that a leader which was deposed without noticing does no harm.
type leader struct {
	log *Log

	epoch    atomic.Uint64 // in which this node leads and keeps time; 0 = not leading
	inFlight chan struct{} // a place for each entry under way
	kick     chan struct{} // capacity 1: tick now, something is overdue

	heartbeats *heartbeats
	pace       pace          // of removal; of tick alone
	asked      atomic.Uint64 // how many read indexes and writes others have asked for

	mu      sync.Mutex
	company company
}

func newLeader(log *Log) *leader {
	return &leader{
		log: log, inFlight: make(chan struct{}, log.config.Limits.EntriesInFlight), kick: make(chan struct{}, 1),
		heartbeats: newHeartbeats(log), company: newCompany(log.config.Limits.Patient),
	}
}

// run follows the changes of leadership until ctx ends.
func (l *leader) run(ctx context.Context) {
	for ctx.Err() == nil {
		_, changed := l.log.cluster.Leadership()
		if epoch, ok := l.log.cluster.Leading(); ok {
			l.term(ctx, epoch, changed)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// term leads one epoch, until leadership changes.
func (l *leader) term(ctx context.Context, epoch uint64, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	start, err := l.agreeOnTime(ctx, epoch)
	if err != nil {
		return
	}
	l.log.time.lead(epoch, start)
	if !l.carryTime(ctx, epoch) {
		return
	}
	l.log.inbox.open(epoch)
	l.epoch.Store(epoch)
	defer func() {
		l.epoch.Store(0)
		l.log.inbox.close()
	}()
	l.log.logger.Info("leading", slog.Uint64("epoch", epoch), slog.Time("leader_time", time.UnixMicro(start).UTC()))

	var work sync.WaitGroup
	work.Go(func() { l.propose(ctx, epoch) })
	work.Go(func() { l.tick(ctx, epoch) })
	work.Go(func() { l.heartbeats.run(ctx, epoch) })
	work.Go(func() { l.log.hooks.Leading(ctx) })
	work.Wait()
}

// carryTime brings the epoch's time into the log before anything is read or written in it: after a long loss of the
// majority the replicated clock stands where it stood, and readers would see what should have ended meanwhile.
func (l *leader) carryTime(ctx context.Context, epoch uint64) bool {
	for ctx.Err() == nil {
		if l.tickOnce(ctx, epoch) {
			return true
		}
		select {
		case <-time.After(retryMax):
		case <-ctx.Done():
		}
	}
	return false
}

// propose turns what is in the inbox into entries: while EntriesInFlight are under way, the next one fills.
func (l *leader) propose(ctx context.Context, epoch uint64) {
	for {
		select {
		case <-l.log.inbox.ready:
		case <-ctx.Done():
			return
		}
		for {
			select {
			case l.inFlight <- struct{}{}:
			case <-ctx.Done():
				return
			}
			l.awaitCompany(ctx)
			items := l.log.inbox.take()
			if len(items) == 0 {
				<-l.inFlight
				break
			}
			l.proposeEntry(epoch, items)
		}
	}
}

// awaitCompany lets an entry wait a moment for the batches of the other nodes: see company.
func (l *leader) awaitCompany(ctx context.Context) {
	l.mu.Lock()
	company := l.company
	l.mu.Unlock()
	if batches, commands := l.log.inbox.waiting(); batches == 0 || company.complete(batches, commands) {
		return
	}
	timer := time.NewTimer(company.linger.Patience())
	defer timer.Stop()
	for !company.complete(l.log.inbox.waiting()) {
		select {
		case <-l.log.inbox.ready:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// proposeEntry hands one entry to Raft and answers its batches when their outcome is known.
func (l *leader) proposeEntry(epoch uint64, items []*item) {
	batches := make([][]byte, len(items))
	commands := 0
	for i, it := range items {
		batches[i] = it.encoded
		it.encoded = nil // the entry has it now; the item stays for questions asked again
		commands += it.commands
	}
	proposal, ok := l.send(epoch, batches)
	if !ok {
		<-l.inFlight
		refuseAll(items)
		return
	}
	l.asked.Add(1)
	l.log.metrics.entryCommands.Observe(float64(commands))
	go func() {
		started := time.Now()
		select {
		case <-proposal.Done():
		case <-l.log.stopped: // Raft has stopped, perhaps without a word about what was in its queue
		}
		took := time.Since(started)
		l.mu.Lock()
		_, behind := l.log.inbox.waiting()
		l.company.done(l.log.inbox.writers(items), commands, behind, took)
		l.mu.Unlock()
		<-l.inFlight
		l.log.metrics.commitSeconds.Observe(took.Seconds())
		conclude(items, proposal.Err())
	}()
}

// conclude answers what the state machine has not answered when an entry's proposal is over. Only an entry that is
// certainly not in the log may be refused: a refused batch is sent again under another number. One that is there and
// was ignored, or whose results went to nobody, is for its origin to find in the log.
func conclude(items []*item, err error) {
	outcome := nodepb.SubmitResponse_OUTCOME_UNKNOWN
	if errors.Is(err, cluster.ErrNotLeader) {
		outcome = nodepb.SubmitResponse_OUTCOME_REJECTED
	}
	for _, it := range items {
		it.answer(outcome, 0, nil)
	}
}

// send proposes an entry stamped with the leader's time. It returns false if this node does not lead the epoch.
func (l *leader) send(epoch uint64, batches [][]byte) (*cluster.Proposal, bool) {
	now, ok := l.now(epoch)
	if !ok {
		return nil, false
	}
	return l.log.cluster.Propose(batching.AppendEntry(nil, l.log.machine.FormatLevel(), now, epoch, batches)), true
}

// now returns leader time; false if this node does not lead the epoch.
func (l *leader) now(epoch uint64) (ms int64, ok bool) {
	now, ok := l.log.time.now(epoch)
	current, leads := l.log.cluster.Leading()
	return now, ok && leads && current == epoch
}

func refuseAll(items []*item) {
	for _, it := range items {
		refuse(it)
	}
}
