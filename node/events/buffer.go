// Package events serves the event stream: a Hub buffers the log's most recent events in memory, and sends each
// subscriber those that it may see.
//
// The apply goroutine writes to a Buffer, which stores pointer-free records in fixed-size blocks and drops the oldest
// block when it is full. Each Reader keeps its own position, and the buffer does not track readers: a slow reader costs
// nothing, and misses the events that were dropped before it reached them.
package events

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

const (
	// DefaultBytes is the default size of a Buffer.
	DefaultBytes = 16 << 20
	// MinBytes is the minimum size of a Buffer.
	MinBytes = 64 << 10

	minBlocks     = 8 // so that at most an eighth of the events is dropped at once
	maxBlockBytes = 64 << 10
)

// Buffer keeps the most recent events. AppendEntry and Reset must be called from the apply goroutine; the other methods
// are safe for concurrent use.
type Buffer struct {
	limit, blockBytes int

	mu       sync.Mutex
	blocks   []encodedEventBlock
	first    uint64        // number of blocks[0]
	since    Offset        // all events after this offset are buffered
	last     uint64        // the newest entry
	restarts uint64        // how often Reset was called
	wake     chan struct{} // closed at the next event; nil if no reader waits
}

// encodedEventBlock holds consecutive records. Written bytes never change, so readers decode them without a lock.
type encodedEventBlock struct {
	data []byte
	last Offset
}

// New returns a buffer of about limit bytes, at least MinBytes.
func New(limit int) *Buffer {
	limit = max(limit, MinBytes)
	return &Buffer{limit: limit, blockBytes: min(limit/minBlocks, maxBlockBytes)}
}

// AppendEntry adds the events of an applied entry. An entry without events for subscribers costs only a lock.
func (b *Buffer) AppendEntry(index uint64, timeMS int64, events []fsm.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = index
	added := false
	var scratch [16]byte
	for i := range events {
		if kind := slices.Index(subscribableEventKinds(), events[i].Kind); kind >= 0 {
			e := ToPublicEvent(&events[i])
			record := newEventRecord(kind, events[i].Cause, Offset{index, uint32(i)}, timeMS, &e, scratch[:])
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
	newest.data, newest.last = data[:len(data)+size], Offset{record.Index, record.Position}
	_, _ = record.MarshalToSizedBufferVT(newest.data[len(data):]) // cannot fail: it has no nested messages
}

// addBlock appends a block, dropping the oldest one if the buffer is full.
func (b *Buffer) addBlock(size int) {
	if (len(b.blocks)+1)*b.blockBytes > b.limit {
		b.since = b.blocks[0].last
		b.blocks = slices.Delete(b.blocks, 0, 1)
		b.first++
	}
	b.blocks = append(b.blocks, encodedEventBlock{data: make([]byte, 0, size)})
}

// Reset drops all events, because the log entries up to index were replaced by a snapshot or a restore. Existing
// readers get a Batch with Lost set.
func (b *Buffer) Reset(index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.first += uint64(len(b.blocks))
	b.blocks = nil
	b.since = Offset{index, EndOfEntry}
	b.last = index
	b.restarts++
	if b.wake != nil {
		close(b.wake)
		b.wake = nil
	}
}

// Usage returns the buffer's size in bytes, and the log index after which the buffer holds every event.
func (b *Buffer) Usage() (bytes int, completeAfterIndex uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, k := range b.blocks {
		bytes += cap(k.data)
	}
	return bytes, b.since.Index
}
