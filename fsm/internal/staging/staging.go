// Package staging is the table that holds the chunks of commands that exceed a log entry, until their last chunk
// arrives.
package staging

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxCommandBytes bounds an encoded command that is sent in chunks.
	MaxCommandBytes = 10 << 20
	// MaxChunkBytes bounds the data of one chunk.
	MaxChunkBytes = 192 << 10

	// Each sender (Chunk.Owner) can stage three commands of the maximum size, so three nodes never wait for each other.
	// The total leaves space for one more command from another sender.
	maxOwnerStagedBytes = 3 * MaxCommandBytes
	maxStagedBytes      = maxOwnerStagedBytes + MaxCommandBytes

	// MaxCommandsPerNode is how many commands, each of another sender, a node can have staged.
	MaxCommandsPerNode = 2

	timeoutMS     = 30_000 // how long a command's chunks are kept while its next chunk has not arrived
	maxOwnerBytes = len(session.KeyHash{})
)

// ErrBusy rejects a command whose chunks could not be staged; the command has no effect. The error's cause is the
// StaleStateError for OUTDATED_STAGING.
func ErrBusy() *session.Error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: reject.StaleStateError(fsmpb.Outdated_OUTDATED_STAGING),
		Message: "a large write was not replicated within limits.request_timeout; nothing was done",
	}
}

// Table holds incomplete commands: at most MaxCommandsPerNode of each node, and one of each node and sender.
type Table struct {
	env      *table.Env
	commands []partialCommand
	// assembled has the commands that the current entry completes, by their last chunk. It is not replicated.
	assembled map[*fsmpb.Chunk]*fsmpb.Command
}

type partialCommand struct {
	node, owner     string
	id              uint64
	total, received int // bytes
	expiryMS        int64
	chunks          [][]byte // append-only, so snapshots share them
}

// New returns an empty table.
func New(env *table.Env) *Table { return &Table{env: env} }

func validate(c *fsmpb.Chunk) *session.Error {
	return cmp.Or(
		check.LenRange("data", c.Data, 1, MaxChunkBytes),
		check.LenRange("owner", c.Owner, 0, maxOwnerBytes),
		check.Range("total", int64(c.Total), int64(len(c.Data))+1, MaxCommandBytes),
		check.Range("offset", int64(c.Offset), 0, int64(c.Total)-int64(len(c.Data))),
	)
}

func isLast(c *fsmpb.Chunk) bool { return int(c.Offset)+len(c.Data) == int(c.Total) }

// Assemble joins, decodes and validates the commands whose last chunk is in e. It precedes the entry's first change and
// needs no lock. As with entry.Decode, the node must stop after an error.
func (t *Table) Assemble(e *fsmpb.Entry) error {
	t.assembled = nil
	if len(t.commands) == 0 {
		return nil
	}
	t.assembled = map[*fsmpb.Chunk]*fsmpb.Command{}
	for _, b := range e.Batches {
		for _, command := range b.Commands {
			c := command.GetChunk()
			if c == nil || validate(c) != nil || !isLast(c) {
				continue
			}
			partial := t.find(b.OriginNode, c)
			if partial == nil {
				continue
			}
			whole, err := decode(append(slices.Clip(partial.chunks), c.Data))
			if err != nil {
				return err
			}
			t.assembled[c] = whole
		}
	}
	return nil
}

func decode(chunks [][]byte) (*fsmpb.Command, error) {
	c := &fsmpb.Command{}
	if err := c.UnmarshalVT(slices.Concat(chunks...)); err != nil {
		return nil, fmt.Errorf("decode chunks: %w", err)
	}
	if c.GetChunk() != nil {
		return nil, errors.New("decode chunks: they contain another chunk")
	}
	return c, entry.ValidateCommand(c)
}

// Chunk applies a Chunk. For the last chunk it returns the whole command, which the caller applies; otherwise nil.
func (t *Table) Chunk(c *fsmpb.Chunk) (*fsmpb.Command, *session.Error) {
	node := t.env.Origin
	whole := t.assembled[c]
	delete(t.assembled, c)
	if err := cmp.Or(validate(c), check.NodeID("origin_node", node)); err != nil {
		return nil, err
	}
	if !isLast(c) {
		return nil, t.stage(node, c, t.env.ClockMS+timeoutMS)
	}
	if whole == nil || t.find(node, c) == nil {
		return nil, ErrBusy()
	}
	t.drop(t.find(node, c))
	return whole, nil
}

// find returns the command whose next chunk is c, or nil.
func (t *Table) find(node string, c *fsmpb.Chunk) *partialCommand {
	for i, p := range t.commands {
		if p.node == node && p.id == c.Id && p.total == int(c.Total) && p.received == int(c.Offset) {
			return &t.commands[i]
		}
	}
	return nil
}

// stage stores a valid chunk that is not the last. The first chunk reserves space for the whole command, so that
// half-received commands cannot block each other.
func (t *Table) stage(node string, c *fsmpb.Chunk, expiryMS int64) *session.Error {
	if c.Offset == 0 {
		replaced := t.replacedBy(node, c)
		if !t.hasRoomFor(c, replaced) {
			return ErrBusy()
		}
		t.drop(replaced)
		t.commands = append(t.commands, partialCommand{node: node, owner: string(c.Owner), id: c.Id, total: int(c.Total)})
	}
	p := t.find(node, c)
	if p == nil {
		return ErrBusy()
	}
	p.chunks = append(p.chunks, c.Data)
	p.received += len(c.Data)
	p.expiryMS = expiryMS
	return nil
}

// replacedBy returns the command that a node has abandoned if it begins another with c, or nil. That is the one of the
// same sender or, if the node has no free place, the one that has waited longest for a chunk.
func (t *Table) replacedBy(node string, c *fsmpb.Chunk) *partialCommand {
	var oldest *partialCommand
	staged := 0
	for i := range t.commands {
		p := &t.commands[i]
		if p.node != node {
			continue
		}
		if p.owner == string(c.Owner) {
			return p
		}
		staged++
		if oldest == nil || p.expiryMS < oldest.expiryMS {
			oldest = p
		}
	}
	if staged < MaxCommandsPerNode {
		return nil
	}
	return oldest
}

func (t *Table) hasRoomFor(c *fsmpb.Chunk, replaced *partialCommand) bool {
	all, owned := int(c.Total), int(c.Total)
	for i, p := range t.commands {
		if &t.commands[i] == replaced {
			continue
		}
		all += p.total
		if p.owner == string(c.Owner) {
			owned += p.total
		}
	}
	return all <= maxStagedBytes && owned <= maxOwnerStagedBytes
}

// drop removes a command of the table, unless it is nil.
func (t *Table) drop(command *partialCommand) {
	if command == nil {
		return
	}
	node, owner := command.node, command.owner
	t.commands = slices.DeleteFunc(t.commands, func(p partialCommand) bool { return p.node == node && p.owner == owner })
}

// Expire implements table.Expirer.
func (t *Table) Expire() {
	t.commands = slices.DeleteFunc(t.commands, func(p partialCommand) bool { return p.expiryMS <= t.env.ClockMS })
}

// Freeze implements table.Table. There is one record for each chunk.
func (t *Table) Freeze(*fsmpb.SnapshotHeader) []table.Section {
	var records []block.Record
	for _, p := range t.commands {
		offset := 0
		for _, data := range p.chunks {
			c := &fsmpb.Chunk{Id: p.id, Offset: uint32(offset), Total: uint32(p.total), Owner: []byte(p.owner), Data: data}
			records = append(records, &fsmpb.StagedChunk{Node: p.node, ExpiryMs: p.expiryMS, Chunk: c})
			offset += len(data)
		}
	}
	return []table.Section{{Kind: block.Chunks, Records: slices.Values(records)}}
}

// Restore implements table.Table.
func (t *Table) Restore(*fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	return table.Decoders{block.Chunks: table.NewDecoder(t.restoreChunk)}, nil
}

func (t *Table) restoreChunk(m *fsmpb.StagedChunk) *session.Error {
	if m.Chunk == nil {
		return session.Invalid("chunk", "is missing")
	}
	err := cmp.Or(
		check.Within("chunk", validate(m.Chunk)),
		check.That("chunk", !isLast(m.Chunk), "completes its command"),
		check.NodeID("node", m.Node),
		check.Range("expiry_ms", m.ExpiryMs, 0, t.env.ClockMS+timeoutMS),
	)
	if err != nil {
		return err
	}
	if t.stage(m.Node, m.Chunk, m.ExpiryMs) != nil {
		return session.Invalid("chunk", "does not follow the previous chunk, or exceeds the limits of the table")
	}
	return nil
}
