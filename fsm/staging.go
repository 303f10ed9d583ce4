package fsm

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxCommandBytes bounds an encoded command that is sent in chunks.
	MaxCommandBytes = 10 << 20
	// MaxChunkBytes bounds the data of one chunk.
	MaxChunkBytes = 192 << 10

	// Limits on buffered chunks of large commands. Each sender (Chunk.Owner) can have three maximum-size commands
	// buffered, so three nodes never wait for each other. The total leaves space for one more command from another sender.
	maxStagedOwnerBytes = 3 * MaxCommandBytes
	maxStagedBytes      = maxStagedOwnerBytes + MaxCommandBytes
	// stagingTimeoutMS is how long the chunks of an incomplete large command are kept while its next chunk has not
	// arrived.
	stagingTimeoutMS   = 30_000
	maxChunkOwnerBytes = len(session.KeyHash{})
)

// commandChunkBuffer holds the chunks of large commands until their last chunk arrives. It has at most one command of
// each node.
type commandChunkBuffer []partialCommand

type partialCommand struct {
	node, owner     string
	id              uint64
	total, received int
	expiryMS        int64
	parts           [][]byte // append-only, so snapshots share them
}

func isValidCommandChunk(c *fsmpb.Chunk) bool {
	n := len(c.Data)
	return n > 0 && n <= MaxChunkBytes && len(c.Owner) <= maxChunkOwnerBytes && c.Total <= MaxCommandBytes &&
		n < int(c.Total) && c.Offset <= c.Total-uint32(n)
}

func isLastChunk(c *fsmpb.Chunk) bool { return int(c.Offset)+len(c.Data) == int(c.Total) }

// findPartialCommand returns the command whose next chunk is c, or nil.
func (g *commandChunkBuffer) findPartialCommand(node string, c *fsmpb.Chunk) *partialCommand {
	for i, s := range *g {
		if s.node == node && s.id == c.Id && s.total == int(c.Total) && s.received == int(c.Offset) {
			return &(*g)[i]
		}
	}
	return nil
}

// add buffers a valid, non-final chunk of a large command, and reports whether it succeeded. The first chunk reserves
// space for the whole command, so that half-received commands cannot block each other.
func (g *commandChunkBuffer) add(node string, c *fsmpb.Chunk, expiryMS int64) bool {
	if c.Offset == 0 {
		if !g.hasCapacityFor(node, c) {
			return false
		}
		g.drop(node)
		*g = append(*g, partialCommand{node: node, owner: string(c.Owner), id: c.Id, total: int(c.Total)})
	}
	s := g.findPartialCommand(node, c)
	if s != nil {
		s.parts, s.received, s.expiryMS = append(s.parts, c.Data), s.received+len(c.Data), expiryMS
	}
	return s != nil
}

func (g *commandChunkBuffer) hasCapacityFor(node string, c *fsmpb.Chunk) bool {
	all, owned := int(c.Total), int(c.Total)
	for _, s := range *g {
		if s.node == node {
			continue
		}
		all += s.total
		if s.owner == string(c.Owner) {
			owned += s.total
		}
	}
	return all <= maxStagedBytes && owned <= maxStagedOwnerBytes
}

func (g *commandChunkBuffer) drop(node string) {
	*g = slices.DeleteFunc(*g, func(s partialCommand) bool { return s.node == node })
}

func (g *commandChunkBuffer) expire(clockMS int64) {
	*g = slices.DeleteFunc(*g, func(s partialCommand) bool { return s.expiryMS <= clockMS })
}

// assemble joins and decodes the large commands whose final chunk is in entry, and returns them keyed by that chunk. It
// changes nothing. As with decodeEntry, the node must stop after an error.
func (g *commandChunkBuffer) assemble(entry *fsmpb.Entry) (map[*fsmpb.Chunk]*fsmpb.Command, error) {
	if len(*g) == 0 {
		return nil, nil
	}
	assembled := map[*fsmpb.Chunk]*fsmpb.Command{}
	for _, b := range entry.Batches {
		for _, command := range b.Commands {
			c := command.GetChunk()
			if c == nil || !isValidCommandChunk(c) || !isLastChunk(c) {
				continue
			}
			if s := g.findPartialCommand(b.OriginNode, c); s != nil {
				var err error
				if assembled[c], err = decodeChunks(append(slices.Clip(s.parts), c.Data)); err != nil {
					return nil, err
				}
			}
		}
	}
	return assembled, nil
}

func decodeChunks(parts [][]byte) (*fsmpb.Command, error) {
	c := &fsmpb.Command{}
	switch err := c.UnmarshalVT(slices.Concat(parts...)); {
	case err != nil:
		return nil, fmt.Errorf("decode chunks: %w", err)
	case c.GetChunk() != nil:
		return nil, errors.New("decode chunks: they contain another chunk")
	}
	return c, validateCommandEncoding(c)
}

func (s *state) applyCommandChunk(c *fsmpb.Chunk, r *fsmpb.Result) *session.Error {
	whole := s.assembled[c]
	delete(s.assembled, c)
	switch {
	case !isValidCommandChunk(c) || !isValidNodeID(s.origin):
		return errMalformedCommand()
	case whole != nil && s.staging.findPartialCommand(s.origin, c) != nil:
		s.staging.drop(s.origin)
		return s.apply(whole, r)
	case isLastChunk(c) || !s.staging.add(s.origin, c, s.clock+stagingTimeoutMS):
		return ErrCommandChunkBufferBusy()
	}
	return nil
}

// ErrCommandChunkBufferBusy rejects a large command whose chunks could not be buffered; the command has no effect. The
// error's cause is OutdatedStaging.
func ErrCommandChunkBufferBusy() *session.Error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: OutdatedStaging,
		Message: "a large write was not replicated within limits.request_timeout; nothing was done",
	}
}

// encode returns one record for each staged chunk. The records share the chunks' data.
func (g *commandChunkBuffer) encode() (all []*fsmpb.StagedChunk) {
	for _, s := range *g {
		offset := 0
		for _, part := range s.parts {
			all = append(all, &fsmpb.StagedChunk{Node: s.node, ExpiryMs: s.expiryMS, Chunk: &fsmpb.Chunk{
				Id: s.id, Offset: uint32(offset), Total: uint32(s.total), Owner: []byte(s.owner), Data: part,
			}})
			offset += len(part)
		}
	}
	return all
}

func (s *state) restoreCommandChunk(m *fsmpb.StagedChunk) bool {
	return m.Chunk != nil && isValidCommandChunk(m.Chunk) && !isLastChunk(m.Chunk) && isValidNodeID(m.Node) &&
		m.ExpiryMs <= s.clock+stagingTimeoutMS && s.staging.add(m.Node, m.Chunk, m.ExpiryMs)
}
