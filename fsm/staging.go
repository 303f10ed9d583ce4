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

	// Three nodes never wait for each other, and one owner always leaves space for another's command.
	maxStagedOwnerBytes = 3 * MaxCommandBytes
	maxStagedBytes      = maxStagedOwnerBytes + MaxCommandBytes
	// stagingTimeoutMS is how long chunks wait for the next one.
	stagingTimeoutMS   = 30_000
	maxChunkOwnerBytes = len(session.KeyHash{})
)

// chunkStaging holds the chunks of large commands until their last chunk arrives. It has at most one command of each
// node.
type chunkStaging []stagedCommand

type stagedCommand struct {
	node, owner     string
	id              uint64
	total, received int
	expiryMS        int64
	parts           [][]byte // append-only, so snapshots share them
}

func validChunk(c *fsmpb.Chunk) bool {
	n := len(c.Data)
	return n > 0 && n <= MaxChunkBytes && len(c.Owner) <= maxChunkOwnerBytes && c.Total <= MaxCommandBytes &&
		n < int(c.Total) && c.Offset <= c.Total-uint32(n)
}

func isLastChunk(c *fsmpb.Chunk) bool { return int(c.Offset)+len(c.Data) == int(c.Total) }

// findStagedCommand returns the command whose next chunk is c, or nil.
func (g *chunkStaging) findStagedCommand(node string, c *fsmpb.Chunk) *stagedCommand {
	for i, s := range *g {
		if s.node == node && s.id == c.Id && s.total == int(c.Total) && s.received == int(c.Offset) {
			return &(*g)[i]
		}
	}
	return nil
}

// add stages a valid chunk that is not the last, and reports whether it could. The first chunk reserves the space of
// the whole command, so that commands cannot block each other halfway.
func (g *chunkStaging) add(node string, c *fsmpb.Chunk, expiryMS int64) bool {
	if c.Offset == 0 {
		if !g.hasCapacityFor(node, c) {
			return false
		}
		g.drop(node)
		*g = append(*g, stagedCommand{node: node, owner: string(c.Owner), id: c.Id, total: int(c.Total)})
	}
	s := g.findStagedCommand(node, c)
	if s != nil {
		s.parts, s.received, s.expiryMS = append(s.parts, c.Data), s.received+len(c.Data), expiryMS
	}
	return s != nil
}

func (g *chunkStaging) hasCapacityFor(node string, c *fsmpb.Chunk) bool {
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

func (g *chunkStaging) drop(node string) {
	*g = slices.DeleteFunc(*g, func(s stagedCommand) bool { return s.node == node })
}

func (g *chunkStaging) expire(clockMS int64) {
	*g = slices.DeleteFunc(*g, func(s stagedCommand) bool { return s.expiryMS <= clockMS })
}

// assemble decodes the commands that an entry completes, by their last chunks. It changes nothing. As with decodeEntry,
// the node must stop after an error.
func (g *chunkStaging) assemble(entry *fsmpb.Entry) (map[*fsmpb.Chunk]*fsmpb.Command, error) {
	if len(*g) == 0 {
		return nil, nil
	}
	assembled := map[*fsmpb.Chunk]*fsmpb.Command{}
	for _, b := range entry.Batches {
		for _, command := range b.Commands {
			c := command.GetChunk()
			if c == nil || !validChunk(c) || !isLastChunk(c) {
				continue
			}
			if s := g.findStagedCommand(b.OriginNode, c); s != nil {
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
	return c, checkCommand(c)
}

func (s *state) applyChunk(c *fsmpb.Chunk, r *fsmpb.Result) *session.Error {
	whole := s.assembled[c]
	delete(s.assembled, c)
	switch {
	case !validChunk(c) || !isValidNodeID(s.origin):
		return errMalformed()
	case whole != nil && s.staging.findStagedCommand(s.origin, c) != nil:
		s.staging.drop(s.origin)
		return s.apply(whole, r)
	case isLastChunk(c) || !s.staging.add(s.origin, c, s.clock+stagingTimeoutMS):
		return ErrStagingBusy()
	}
	return nil
}

// ErrStagingBusy rejects a large command without effect. Its cause is OutdatedStaging.
func ErrStagingBusy() *session.Error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: OutdatedStaging,
		Message: "a large write was not replicated within limits.request_timeout; nothing was done",
	}
}

// encode returns one record for each staged chunk. The records share the chunks' data.
func (g *chunkStaging) encode() (all []*fsmpb.StagedChunk) {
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

func (s *state) restoreChunk(m *fsmpb.StagedChunk) bool {
	return m.Chunk != nil && validChunk(m.Chunk) && !isLastChunk(m.Chunk) && isValidNodeID(m.Node) &&
		m.ExpiryMs <= s.clock+stagingTimeoutMS && s.staging.add(m.Node, m.Chunk, m.ExpiryMs)
}
