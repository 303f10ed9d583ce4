// Package events keeps the newest events of the log in memory, for those who follow them.
//
// A Buffer stands beside the goroutine that applies the log. It holds records without pointers in blocks of fixed size,
// and drops the oldest block for a new one. A Reader has a place of its own in the buffer, and the buffer knows of
// none: a slow reader costs nothing, and misses what was dropped before it came there.
package events

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// DefaultBytes is the default of what a Buffer may take.
	DefaultBytes = 16 << 20
	// LeastBytes is the least that a Buffer works with.
	LeastBytes = 64 << 10

	blocksAtLeast = 8        // so that a drop takes an eighth of the events at most
	mostBlock     = 64 << 10 // bytes
)

// Buffer keeps the newest events. Entry and Restart belong to the goroutine that applies; the rest is safe from any.
type Buffer struct {
	limit, blockBytes int

	mu      sync.Mutex
	blocks  []block
	first   uint64        // number of blocks[0]
	since   Place         // all events behind this place are here
	last    uint64        // the newest entry
	restart uint64        // how often Restart was called
	wake    chan struct{} // closed at the next event; nil = nobody waits
}

// block holds records one after the other. What is written never changes, so that readers need no lock for it.
type block struct {
	data []byte
	last Place
}

// New makes a buffer of about so many bytes.
func New(limit int) *Buffer {
	limit = max(limit, LeastBytes)
	return &Buffer{limit: limit, blockBytes: min(limit/blocksAtLeast, mostBlock)}
}

// Entry takes over what an entry has done. Without events for followers it costs a lock.
func (b *Buffer) Entry(index uint64, clockMS int64, events []fsm.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = index
	added := false
	var scratch [16]byte
	for i := range events {
		if kind := slices.Index(kinds(), events[i].Kind); kind >= 0 {
			e := Describe(&events[i])
			record := newRecord(kind, events[i].Cause, Place{index, uint32(i)}, clockMS, &e, scratch[:])
			b.add(&record)
			added = true
		}
	}
	if added && b.wake != nil {
		close(b.wake)
		b.wake = nil
	}
}

// add appends a length-prefixed record to the newest block.
func (b *Buffer) add(record *nodepb.Event) {
	size := record.SizeVT()
	needed := protowire.SizeBytes(size)
	if n := len(b.blocks); n == 0 || cap(b.blocks[n-1].data)-len(b.blocks[n-1].data) < needed {
		b.addBlock(max(b.blockBytes, needed))
	}
	newest := &b.blocks[len(b.blocks)-1]
	data := protowire.AppendVarint(newest.data, uint64(size))
	newest.data, newest.last = data[:len(data)+size], Place{record.Index, record.Position}
	_, _ = record.MarshalToSizedBufferVT(newest.data[len(data):]) // cannot fail: it has no nested messages
}

// addBlock drops the oldest block where there is no room for one more.
func (b *Buffer) addBlock(size int) {
	if (len(b.blocks)+1)*b.blockBytes > b.limit {
		b.since = b.blocks[0].last
		b.blocks = slices.Delete(b.blocks, 0, 1)
		b.first++
	}
	b.blocks = append(b.blocks, block{data: make([]byte, 0, size)})
}

// Restart forgets all events: entries up to index were not seen one by one, or belong to another history. Readers hear
// of it.
func (b *Buffer) Restart(index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.first += uint64(len(b.blocks))
	b.blocks, b.since, b.last = nil, Place{index, Whole}, index
	b.restart++
	if b.wake != nil {
		close(b.wake)
		b.wake = nil
	}
}

// Held is how many bytes the buffer takes, and since which entry it has all events.
func (b *Buffer) Held() (bytes int, since uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, k := range b.blocks {
		bytes += cap(k.data)
	}
	return bytes, b.since.Index
}
