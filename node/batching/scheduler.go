package batching

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// Busy groups can take all regular batches, and keep each for seconds at the leader. The small commands of the groups
// that have none then share overflow batches, which the leader holds back with none of those groups.
const (
	maxOverflowBatches = 2 // one fills while the other commits
	// maxOverflowCost limits one group's part of such a batch: about 200 small commands, or 50 kB.
	maxOverflowCost = minGroupCost
)

// maxLongWork limits the work of the long commands that a node has in flight. A send window always lets one of them
// pass, so those of many groups could wait at the leader until their outcome is unknown.
const maxLongWork = 200 * time.Millisecond

// queuedCommand is a command's place in the queue.
type queuedCommand = fairqueue.Item[string, *pendingCommand]

// scheduler decides which commands are admitted, and which form the next batch. It is not safe for concurrent use.
type scheduler struct {
	limits Limits
	check  func(Flow) error // Config.Check

	queue    fairqueue.Queue[string, *pendingCommand]
	queued   Load // of the commands in queue
	backlogs backlogTracker

	total     totalFlight
	inFlight  map[string]groupFlight // by group; no zero values
	windows   sendWindows
	holds     map[string]int // by HoldGroup; no zero values. See CommandOutbox.Hold
	roundTrip time.Duration  // of the latest batch; 0 = unknown
	finished  time.Time      // when the latest batch ended; zero if it was interrupted
}

// totalFlight describes all batches in flight.
type totalFlight struct {
	regular, overflow int
	longWork          time.Duration // of the commands that exceed MaxEntryWork
}

// add counts b n times, which is -1 at the end of its flight.
func (f *totalFlight) add(b *Batch, n int) {
	if b.isOverflow {
		f.overflow += n
		return
	}
	f.regular += n
	if first := b.commands[0]; first.load().IsLong() { // it has no others beside it
		f.longWork += time.Duration(n) * first.work
	}
}

// groupFlight is a group's part of the batches in flight.
type groupFlight struct {
	batches int
	cost    time.Duration
}

func errTooManyWrites() error { return fairqueue.ErrOverloaded("writes") }

// admits reports whether a command of a flow can expect its turn in time. A backlog that fits into a full send window
// is no overload. The measured rate understates the group's speed after a stall, and while the backlog of another group
// is held back.
func (s *scheduler) admits(ctx context.Context, f Flow, load Load) bool {
	path, cost := f.path(), load.Cost()
	return s.queue.CostAheadInGroup(path, cost) < maxGroupCost || s.queue.Admits(ctx, path, cost)
}

// enqueue queues a command, or returns nil if it is rejected. If the queue is full, commands of larger flows fail.
func (s *scheduler) enqueue(ctx context.Context, p *pendingCommand) *queuedCommand {
	flow := s.backlogs.assign(p.flow)
	path, cost := flow.path(), p.load().Cost()
	admitted := s.admits(ctx, flow, p.load()) || (wasAdmitted(ctx) && s.queue.AdmitsPrepared(ctx, path, cost))
	if !admitted {
		return nil
	}
	for s.queue.Len() >= s.limits.QueueCommands || s.queued.Bytes+len(p.encoded) > s.limits.QueueBytes {
		if s.queue.Len() == 0 {
			return nil
		}
		victim := s.queue.Victim(path, cost, rand.IntN)
		if victim.Value.flow == p.flow {
			return nil
		}
		s.reject(victim, errTooManyWrites())
	}
	p.group = flow.Group
	s.queued = s.queued.Add(p.load())
	s.backlogs.add(p)
	return s.queue.Push(path, cost, p)
}

// remove takes a command out of the queue. It returns false if the command has left it already.
func (s *scheduler) remove(item *queuedCommand) bool {
	removed := s.queue.Remove(item)
	if removed {
		s.queued = s.queued.sub(item.Value.load())
		s.backlogs.remove(item.Value)
	}
	return removed
}

// hasWaitedForBacklog reports whether the log has still served other commands in the second half of p's wait. If it
// has not, p has waited for a quorum.
func (s *scheduler) hasWaitedForBacklog(p *pendingCommand) bool {
	return time.Since(s.finished) < time.Since(p.arrival)/2
}

func (s *scheduler) reject(item *queuedCommand, err error) {
	s.remove(item)
	item.Value.complete(commandResult{err: err})
}

// startBatch takes the next batch from the queue and counts it as in flight. It returns nil if no command may leave.
func (s *scheduler) startBatch() *Batch {
	if s.queue.Len() == 0 {
		return nil
	}
	b := &Batch{started: time.Now()}
	switch {
	case s.total.regular < s.limits.BatchesInFlight:
		s.fill(b, s.mayJoin)
	case s.limits.BatchesInFlight > 1 && s.total.overflow < maxOverflowBatches:
		b.isOverflow = true
		s.fill(b, s.mayJoinOverflow)
	}
	if len(b.commands) == 0 {
		return nil
	}
	s.total.add(b, 1)
	for i, part := range b.groups {
		flight := s.inFlight[part.group]
		b.groups[i].inFlight = flight.cost + part.load.Cost()
		s.inFlight[part.group] = groupFlight{batches: flight.batches + 1, cost: b.groups[i].inFlight}
	}
	return b
}

// mayJoin reports whether p may be added to a regular batch. The leader holds back a batch as a whole, so groups share
// one only if there is no other.
func (s *scheduler) mayJoin(b *Batch, p *pendingCommand) bool {
	isOfOtherGroup := len(b.groups) > 0 && b.groups[0].group != p.group
	if isOfOtherGroup && s.limits.BatchesInFlight > 1 {
		return false
	}
	if p.load().IsLong() && s.total.longWork >= maxLongWork {
		return false
	}
	flight, free := s.inFlight[p.group], s.limits.BatchesInFlight-s.total.regular
	return fairqueue.MayTakeSlot(flight.batches, free) && flight.cost+b.costOf(p.group) < s.windows.of(p.group)
}

// mayJoinOverflow reports whether p may be added to an overflow batch.
func (s *scheduler) mayJoinOverflow(b *Batch, p *pendingCommand) bool {
	return s.inFlight[p.group].batches == 0 && b.costOf(p.group)+p.load().Cost() <= maxOverflowCost
}

// fill moves commands from the queue to b, in fair order. It rejects those that must not be sent any more.
func (s *scheduler) fill(b *Batch, mayJoin func(*Batch, *pendingCommand) bool) {
	isEligible := func(p *pendingCommand) bool { return s.holds[HoldGroup(p.group)] == 0 && mayJoin(b, p) }
	var load Load
	for next := range s.queue.NextBatch(isEligible) {
		p := next.Value
		if p.isTooLate(b.started, 2*s.roundTrip) {
			s.reject(next, errTooManyWrites())
			continue
		}
		if err := s.check(p.flow); err != nil {
			s.reject(next, err)
			continue
		}
		load = load.Add(p.load())
		if len(b.commands) > 0 && !s.limits.FitsBatch(load) {
			break
		}
		s.queue.Start(next)
		s.queued = s.queued.sub(p.load())
		b.add(p)
	}
}

// isIdle reports whether no command is queued or in flight.
func (s *scheduler) isIdle() bool { return len(s.inFlight) == 0 && s.queue.Len() == 0 }

// finishBatch ends the flight of a batch.
func (s *scheduler) finishBatch(b *Batch) {
	s.total.add(b, -1)
	for _, p := range b.commands {
		s.backlogs.remove(p)
	}
	for _, part := range b.groups {
		if flight := s.inFlight[part.group]; flight.batches > 1 {
			s.inFlight[part.group] = groupFlight{batches: flight.batches - 1, cost: flight.cost - part.load.Cost()}
		} else {
			delete(s.inFlight, part.group)
		}
	}
	if b.expired {
		s.rejectExpired(b)
	}
	switch {
	case b.interrupted:
		s.queue.ResetRate()
		s.roundTrip = 0
		s.finished = time.Time{}
	case b.expired: // the log has not served it
		s.observeRoundTrip(b)
	default:
		s.queue.Finish(b.cost())
		s.finished = time.Now()
		s.observeRoundTrip(b)
	}
}

func (s *scheduler) observeRoundTrip(b *Batch) {
	s.roundTrip = time.Since(b.started)
	for _, part := range b.groups {
		s.windows.observe(part.group, part.inFlight, s.roundTrip)
	}
}

// rejectExpired fails the commands of an expired batch like those that time out in the queue.
func (s *scheduler) rejectExpired(b *Batch) {
	for _, p := range b.commands {
		if s.hasWaitedForBacklog(p) {
			p.complete(commandResult{err: errTooManyWrites()})
		} else {
			p.complete(commandResult{err: contract.ErrNoQuorum()})
		}
	}
}
