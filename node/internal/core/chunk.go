package core

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	chunkOverheadBytes = 80 // size of an encoded chunk command, excluding its data
	stagingRetryDelay  = 50 * time.Millisecond
)

// submitOversizedCommand is like Submit for a command too large for one log entry, which it sends in chunks. A node
// sends one such command at a time, so that each entry holds only one chunk and has space left for small commands.
func (c *Core) submitOversizedCommand(
	ctx context.Context, command *fsmpb.Command, size int,
) (*fsmpb.Result, uint64, error) {
	if size > fsm.MaxCommandBytes {
		return nil, 0, session.TooLarge("", "the write has %d bytes, at most %d are allowed", size, fsm.MaxCommandBytes)
	}
	if err := c.fsm.ValidateCommand(command); err != nil { // the log sees only opaque chunks
		return nil, 0, err
	}
	owner := authorizingKeyHash(command)
	if !c.largeCommands.lock(ctx, string(owner)) {
		return nil, 0, fsm.ErrStagingBusy()
	}
	defer c.largeCommands.unlock()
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

// authorizingKeyHash returns the hash of the key that authorizes a command, or nil.
func authorizingKeyHash(c *fsmpb.Command) []byte {
	m := c.ProtoReflect()
	kind := m.Get(m.WhichOneof(m.Descriptor().Oneofs().ByName("kind"))).Message().Interface()
	if authorized, ok := kind.(interface{ GetCaller() *fsmpb.Caller }); ok {
		return authorized.GetCaller().GetKeyHash()
	}
	return nil
}

// fairLock is a mutex that serves owners round-robin, and the callers of one owner in order.
type fairLock struct {
	mu    sync.Mutex
	queue []*lockRequest // sorted by round-robin turn; the first request holds the lock
}

type lockRequest struct {
	owner   string
	round   uint64
	granted chan struct{}
}

// lock returns false if ctx ends first.
func (l *fairLock) lock(ctx context.Context, owner string) bool {
	r := l.enqueue(owner)
	select {
	case <-r.granted:
		return true
	case <-ctx.Done():
		l.mu.Lock()
		defer l.mu.Unlock()
		l.remove(slices.Index(l.queue, r))
		return false
	}
}

func (l *fairLock) enqueue(owner string) *lockRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, position := &lockRequest{owner: owner, granted: make(chan struct{})}, 0
	if len(l.queue) == 0 {
		close(r.granted)
	} else {
		r.round = l.queue[0].round + 1
	}
	for i, other := range l.queue {
		if other.owner == owner {
			r.round = other.round + 1
		}
		if other.round <= r.round {
			position = i + 1
		}
	}
	l.queue = slices.Insert(l.queue, position, r)
	return r
}

func (l *fairLock) unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(0)
}

func (l *fairLock) remove(i int) {
	if l.queue = slices.Delete(l.queue, i, i+1); i == 0 && len(l.queue) > 0 {
		close(l.queue[0].granted)
	}
}
