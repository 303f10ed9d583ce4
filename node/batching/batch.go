package batching

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// Batch is a group of commands that share a log entry and an outcome.
type Batch struct {
	commands    Commands // including the withdrawn ones
	groups      []batchPart
	started     time.Time
	interrupted bool
	expired     bool
	isOverflow  bool // see maxOverflowBatches
}

// batchPart is the load of one group's commands in a batch.
type batchPart struct {
	group    string
	load     Load
	inFlight time.Duration // the group's cost in flight when the batch started, including load
}

func (b *Batch) add(p *pendingCommand) {
	b.commands = append(b.commands, p)
	if i := b.indexOf(p.group); i >= 0 {
		b.groups[i].load = b.groups[i].load.Add(p.load())
		return
	}
	b.groups = append(b.groups, batchPart{group: p.group, load: p.load()})
}

func (b *Batch) indexOf(group string) int {
	return slices.IndexFunc(b.groups, func(part batchPart) bool { return part.group == group })
}

func (b *Batch) cost() (total time.Duration) {
	for _, part := range b.groups {
		total += part.load.Cost()
	}
	return total
}

func (b *Batch) costOf(group string) time.Duration {
	if i := b.indexOf(group); i >= 0 {
		return b.groups[i].load.Cost()
	}
	return 0
}

// Group returns the group to which the leader charges the batch: that of its commands, or one for all overflow batches.
// If Limits.BatchesInFlight is 1, groups share that batch, and Group returns the one with the largest part.
func (b *Batch) Group() string {
	if b.isOverflow {
		return groupOverflow
	}
	byCost := func(x, y batchPart) int { return cmp.Compare(x.load.Cost(), y.load.Cost()) }
	return slices.MaxFunc(b.groups, byCost).group
}

// LoadByGroup iterates over the groups of flows in the batch, with the load of their commands.
func (b *Batch) LoadByGroup() iter.Seq2[string, Load] {
	return func(yield func(string, Load) bool) {
		for _, part := range b.groups {
			if !yield(part.group, part.load) {
				return
			}
		}
	}
}

// HasWaiters reports whether any caller is still waiting for an unsent command.
func (b *Batch) HasWaiters() bool {
	for _, p := range b.commands {
		if p.stage.Load() == stageQueued {
			return true
		}
	}
	return false
}

// QueuedCommands returns the commands whose callers are still waiting. Callers can withdraw them until MarkSent is
// called.
func (b *Batch) QueuedCommands() Commands {
	queued := make(Commands, 0, len(b.commands))
	for _, p := range b.commands {
		if p.stage.Load() == stageQueued {
			queued = append(queued, p)
		}
	}
	return queued
}

// MarkSent marks the commands as possibly in the log and returns them. Withdrawn commands are omitted.
func (b *Batch) MarkSent() Commands {
	live := make(Commands, 0, len(b.commands))
	for _, p := range b.commands {
		if p.stage.CompareAndSwap(stageQueued, stageSent) {
			live = append(live, p)
		}
	}
	return live
}

// MarkInterrupted records that the log was unavailable during the batch's delivery, as in an election. The delay is
// then not taken for overload.
func (b *Batch) MarkInterrupted() { b.interrupted = true }

// MarkExpired records that the batch has waited until Commands.Expiry, and will never be in the log. The outbox rejects
// its commands when Config.Deliver returns.
func (b *Batch) MarkExpired() { b.expired = true }

// Requeue requeues the commands after an attempt that had no effect, or could not be made. Abandoned commands, whose
// callers already got an unknown outcome, are not retried. It implies MarkInterrupted.
func (b *Batch) Requeue() {
	b.MarkInterrupted()
	for _, p := range b.commands {
		p.stage.CompareAndSwap(stageSent, stageQueued)
	}
}

// Fail completes all commands with err. Already completed commands keep their result.
func (b *Batch) Fail(err error) { b.commands.Fail(err) }

// Commands holds the commands of a batch that may be in the log.
type Commands []*pendingCommand

// Work returns the declared work of the commands.
func (c Commands) Work() (work time.Duration) {
	for _, p := range c {
		work += p.work
	}
	return work
}

// Expiry returns the time from which the log should reject the commands, because none of them could still expect its
// result before its deadline. It is zero if a command has no deadline.
func (c Commands) Expiry() (latest time.Time) {
	now := time.Now()
	for _, p := range c {
		expiry := p.expiry(now)
		if expiry.IsZero() {
			return time.Time{}
		}
		if expiry.After(latest) {
			latest = expiry
		}
	}
	return latest
}

// Encoded returns the encoded commands.
func (c Commands) Encoded() [][]byte {
	all := make([][]byte, len(c))
	for i, p := range c {
		all[i] = p.encoded
	}
	return all
}

// Fail completes all commands with err. Already completed commands keep their result.
func (c Commands) Fail(err error) {
	for _, p := range c {
		p.complete(commandResult{err: err})
	}
}

// Complete delivers each command's result and the index of its entry. results must have one element per command.
func (c Commands) Complete(index uint64, results []*fsmpb.Result) {
	for i, p := range c {
		p.complete(commandResult{result: results[i], index: index})
	}
}
