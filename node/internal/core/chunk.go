package core

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

const (
	chunkOverheadBytes = 80 // size of an encoded chunk command, excluding its data
	stagingRetryDelay  = 50 * time.Millisecond
)

// submitOversizedCommand is like Submit for a command too large for one log entry, which it sends in chunks. A node
// sends one such command at a time for each of two senders, so that a large one does not hold up everybody else's.
func (c *Core) submitOversizedCommand(ctx context.Context, command *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if size := command.SizeVT(); size > fsm.MaxCommandBytes {
		return nil, 0, session.TooLarge("", "the write has %d bytes, at most %d are allowed", size, fsm.MaxCommandBytes)
	}
	if err := c.fsm.ValidateCommand(command); err != nil { // the log sees only opaque chunks
		return nil, 0, err
	}
	owner := batching.CallerKeyHash(command)
	release, err := c.largeCommands.Acquire(ctx, c.senderOf(owner))
	if err != nil {
		return nil, 0, err
	}
	defer release()
	encoded, err := command.MarshalVT()
	if err != nil {
		return nil, 0, contract.ErrInternal("encode command", err)
	}
	for {
		result, index, err := c.submitCommandInChunks(ctx, owner, encoded)
		if !errors.Is(err, fsm.OutdatedStaging) {
			return result, index, err
		}
		select {
		case <-time.After(stagingRetryDelay):
		case <-ctx.Done():
			return nil, 0, err
		}
	}
}

// senderOf returns the flow of the large commands that present a key. Commands with the same key, or without one, are
// in the same flow, because they replace each other in the staging area.
func (c *Core) senderOf(keyHash []byte) string {
	if len(keyHash) != len(session.KeyHash{}) {
		return ""
	}
	owner := c.fsm.KeyOwner(session.KeyHash(keyHash))
	if !owner.IsApplication {
		return "" // users are many, and could take both slots
	}
	return owner.Name
}

func (c *Core) submitCommandInChunks(ctx context.Context, owner, encoded []byte) (*fsmpb.Result, uint64, error) {
	id, step := rand.Uint64(), min(c.config.CommandBytes-chunkOverheadBytes, fsm.MaxChunkBytes)
	for offset := 0; ctx.Err() == nil; offset += step {
		end := min(offset+step, len(encoded))
		result, index, err := c.submitUnchunked(ctx, &fsmpb.Command{Kind: &fsmpb.Command_Chunk{Chunk: &fsmpb.Chunk{
			Id: id, Offset: uint32(offset), Total: uint32(len(encoded)), Owner: owner, Data: encoded[offset:end],
		}}})
		if end < len(encoded) && session.CodeOf(err) == session.CodeOutcomeUnknown {
			break // without its last chunk the command has no effect
		}
		if err != nil || end == len(encoded) {
			return result, index, err
		}
	}
	return nil, 0, fsm.ErrStagingBusy()
}
