package core

import (
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/batching"
)

// Log is the totally ordered sequence of commands that every server of a cluster applies to its state machine. Its
// methods are safe for concurrent use.
type Log interface {
	// Submit appends a command and waits for its result. It also returns the index of the command's entry. After
	// CodeOverloaded, CodeNoQuorum, CodeUnavailable, CodeTooLarge or an error of fsm.Machine.ValidateCommand the command
	// was definitely not applied; after CodeOutcomeUnknown it may have been.
	Submit(context.Context, *fsmpb.Command) (r *fsmpb.Result, index uint64, err error)
	// Admit returns CodeOverloaded if Submit would reject a command of the flow now. It does not block.
	Admit(context.Context, batching.Flow) error
	// CheckSpace returns the error, with contract.ErrNoSpace, that Submit would now return for a command that adds data.
	// It does not block.
	CheckSpace() error
	// TakeShare charges a flow for bytes that this server will append on its behalf, in a command of its own. It returns
	// false if space is short and the flow has used its share of it. It does not block.
	TakeShare(f batching.Flow, bytes int64) bool
	// ConfirmRead waits for a read index: it returns once the state machine has applied everything acknowledged on any
	// server before the call. It returns that index and the log's time.
	ConfirmRead(context.Context) (index uint64, timeMS int64, err error)
	// RunAtBarrier runs f between two entries, once the state machine has applied everything acknowledged on any server
	// before the call. No entry is applied while f runs, so f must be fast. After an error f has not run and never will.
	RunAtBarrier(ctx context.Context, f func()) error
	// Staleness returns an upper bound on the staleness of the state machine. known is false until the first contact after
	// startup.
	Staleness() (age time.Duration, known bool)

	// AppliedIndex returns the index of the last applied entry. WaitApplied waits until an index is applied.
	AppliedIndex() uint64
	WaitApplied(ctx context.Context, index uint64) error

	// NowMS returns the log's time in Unix milliseconds, which also advances between entries. It is 0 until this server
	// has learned the time.
	NowMS() int64
	// ID identifies the log independently of its servers; "" until the log exists. Indexes of different logs are not
	// comparable. A log that has lost acknowledged entries gets a new id.
	ID() string
	// WaitReason describes, for operators, what this server is waiting for while it is not ready; "" if unknown.
	WaitReason() string
}

// CheckLogAvailable returns an error with the reason while this server has no log, or no state because it loads a
// snapshot. It never blocks.
func (c *Core) CheckLogAvailable() error {
	if !c.hasState() {
		return c.errLoading()
	}
	if c.log.ID() != "" {
		return nil
	}
	why := "it does not belong to a cluster yet"
	if reason := c.log.WaitReason(); reason != "" {
		why += ": " + reason
	}
	return contract.ErrStarting(why)
}

// maxUnpacedWrites can be in progress at a node before each takes a turn after its commit. One commit can otherwise
// release thousands of requests, whose responses would run ahead of Raft's heartbeats.
const maxUnpacedWrites = 512

// Submit sends a command through the log. If the state machine rejects it, Submit returns that error with the entry's
// index. The command may have up to fsm.MaxCommandBytes.
func (c *Core) Submit(ctx context.Context, command *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if work := c.fsm.ExtraWork(command); work > 0 {
		ctx = batching.WithExtraWork(ctx, work)
	}
	submit := c.submitUnchunked
	if command.SizeVT() > c.config.CommandBytes {
		submit = c.submitOversizedCommand
	}
	c.writes.Add(1)
	defer c.writes.Add(-1)
	result, index, err := submit(ctx, command)
	isShed := errors.Is(err, fairqueue.ErrShed)
	if !isShed && c.writes.Load() > maxUnpacedWrites {
		_ = contract.TakeTurn(ctx) // the caller must learn the outcome even without a turn
	}
	if isShed && command.GetTransact() == nil { // package kv counts transactions
		c.CountShed(batching.FlowOf(command, c.fsm).Owner)
	}
	return result, index, err
}

func (c *Core) submitUnchunked(ctx context.Context, command *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := c.log.Submit(ctx, command)
	if err == nil {
		err = fsm.ResultError(result)
	}
	return result, index, err
}
