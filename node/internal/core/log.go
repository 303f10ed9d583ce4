package core

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Log is the one order of commands that every server of a cluster applies to its state machine. Its methods are safe
// for concurrent use.
type Log interface {
	// Submit sends one command through the log and waits for its result. It also returns the index of the command's
	// entry. Errors: CodeOverloaded, CodeNoQuorum, CodeUnavailable and CodeTooLarge mean that the command was certainly
	// not done, CodeOutcomeUnknown that it may have been done.
	Submit(context.Context, *fsmpb.Command) (r *fsmpb.Result, index uint64, err error)
	// Confirm returns when the machine has applied everything that was acknowledged at any server before the call. It
	// returns the index of that, and the log's time.
	Confirm(context.Context) (index uint64, timeMS int64, err error)
	// Between runs f between two entries, when the machine has applied everything that was acknowledged at any server
	// before the call. No entry is applied while f runs, so f must be quick. After an error f has not run and will not.
	Between(ctx context.Context, f func()) error
	// Age returns how old the machine's state is at most; false if that is not known since the start.
	Age() (age time.Duration, known bool)

	// Applied returns the index of the last entry that the machine has applied. WaitApplied waits for an index.
	Applied() uint64
	WaitApplied(ctx context.Context, index uint64) error

	// NowMS is the log's time, Unix milliseconds, which goes on between entries; 0 when this server has not heard of it
	// since its start.
	NowMS() int64
	// ID names the log, whatever its servers are; "" before there is one. Indexes of logs with different ids have
	// nothing in common. A log that has lost acknowledged entries gets another id.
	ID() string
	// WaitsFor says what this server waits for while ID is "", in words for operators; "" = nothing is known.
	WaitsFor() string
}

// CheckLog returns an error that says what this server waits for while it has no log.
func (c *Core) CheckLog() error {
	if c.log.ID() != "" {
		return nil
	}
	why := "it does not belong to a cluster yet"
	if reason := c.log.WaitsFor(); reason != "" {
		why += ": " + reason
	}
	return session.ErrStarting(why)
}

// Submit sends a command through the log. A refusal is an error, too: that of the state machine, with the index of its
// entry. The command may have up to fsm.MaxCommandBytes.
func (c *Core) Submit(ctx context.Context, command *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if size := command.SizeVT(); size > c.config.CommandBytes {
		return c.submitLarge(ctx, command, size)
	}
	return c.submitDirect(ctx, command)
}

func (c *Core) submitDirect(ctx context.Context, command *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := c.log.Submit(ctx, command)
	if err == nil {
		err = fsm.Refused(result)
	}
	return result, index, err
}
