package batching

import "github.com/hydrastore/hydrastore/fsm/fsmpb"

// Batch is a group of commands that share a log entry and an outcome.
type Batch struct{ commands Commands }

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

// MarkSent marks the commands as possibly in the log and returns them. Withdrawn commands are dropped.
func (b *Batch) MarkSent() Commands {
	live := make(Commands, 0, len(b.commands))
	for _, p := range b.commands {
		if p.stage.CompareAndSwap(stageQueued, stageSent) {
			live = append(live, p)
		}
	}
	b.commands = live
	return live
}

// Requeue requeues the commands after an attempt that had no effect. Abandoned commands, whose callers already got an
// unknown outcome, are not retried.
func (b *Batch) Requeue() {
	for _, p := range b.commands {
		p.stage.CompareAndSwap(stageSent, stageQueued)
	}
}

// Fail completes all commands with err. Already completed commands keep their result.
func (b *Batch) Fail(err error) { b.commands.Fail(err) }

// Commands holds the commands of a batch that may be in the log.
type Commands []*pendingCommand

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
