package events

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hydrastore/hydrastore/session"
)

// Reader reads a Buffer from a position. It is not safe for concurrent use.
type Reader struct {
	buffer   *Buffer
	restarts uint64
	block    uint64 // its number
	offset   int
}

// ReaderAtEnd returns a reader of future events, and the index of the newest entry.
func (b *Buffer) ReaderAtEnd() (*Reader, uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := &Reader{buffer: b, restarts: b.restarts, block: b.first + uint64(len(b.blocks))}
	if n := len(b.blocks); n > 0 {
		r.block--
		r.offset = len(b.blocks[n-1].data)
	}
	return r, b.last
}

// ReaderAfter returns a reader of the events after p. It returns false if some of them were dropped or p has not been
// reached yet.
func (b *Buffer) ReaderAfter(p Offset) (*Reader, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.compare(b.since) < 0 || p.Index > b.last {
		return nil, false
	}
	at, _ := slices.BinarySearchFunc(b.blocks, p, func(k encodedEventBlock, p Offset) int {
		if k.last.compare(p) <= 0 {
			return -1
		}
		return 1
	})
	r := &Reader{buffer: b, restarts: b.restarts, block: b.first + uint64(at)}
	if at == len(b.blocks) {
		if at > 0 {
			r.block--
			r.offset = len(b.blocks[at-1].data)
		}
		return r, true
	}
	for data := b.blocks[at].data; ; {
		_, next, rest := decodeEventRecord(data)
		if next.compare(p) > 0 {
			return r, true
		}
		r.offset, data = r.offset+len(data)-len(rest), rest
	}
}

// maxBatchBytes bounds the records of a Batch, except for its last. A subscriber that does not read holds one batch,
// decoded and as JSON, which is up to ten times as large.
const maxBatchBytes = 4 << 10

// firstBatchOf returns the leading records that make up one Batch.
func firstBatchOf(records []byte) []byte {
	end := 0
	for end < min(len(records), maxBatchBytes) {
		_, n := protowire.ConsumeBytes(records[end:])
		end += n
	}
	return records[:end]
}

// Batch is the result of Reader.Next.
type Batch struct {
	Events  []session.Event
	Offsets []Offset
	// Lost reports that unread events were dropped or the buffer was restarted. The reader is then unusable.
	Lost bool
	// Through and More are set only if there was nothing to read. Through is the index of the newest log entry, and More
	// is closed when new events arrive.
	Through uint64
	More    <-chan struct{}
}

// Next reads about maxBatchBytes of records, or up to the end of a block. It never blocks.
func (r *Reader) Next() (out Batch) {
	var data []byte
	if data, out = r.takeEncodedEvents(); len(data) == 0 {
		return out
	}
	for len(data) > 0 {
		e, at, rest := decodeEventRecord(data)
		out.Events = append(out.Events, e)
		out.Offsets = append(out.Offsets, at)
		data = rest
	}
	return out
}

// takeEncodedEvents returns the next records or, if there are none, the reader's status.
func (r *Reader) takeEncodedEvents() ([]byte, Batch) {
	b := r.buffer
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.restarts != b.restarts || r.block < b.first {
		return nil, Batch{Lost: true}
	}
	for at := int(r.block - b.first); at < len(b.blocks); at++ {
		if data := b.blocks[at].data[r.offset:]; len(data) > 0 {
			data = firstBatchOf(data)
			r.offset += len(data)
			return data, Batch{}
		}
		if at+1 < len(b.blocks) {
			r.block, r.offset = r.block+1, 0
		}
	}
	if b.wake == nil {
		b.wake = make(chan struct{})
	}
	return nil, Batch{Through: b.last, More: b.wake}
}
