package events

import (
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// Reader is a place in a Buffer. It is for one goroutine.
type Reader struct {
	buffer  *Buffer
	restart uint64
	block   uint64 // its number
	offset  int
}

// End gives a reader of what comes next, and the newest entry.
func (b *Buffer) End() (*Reader, uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := &Reader{buffer: b, restart: b.restart, block: b.first + uint64(len(b.blocks))}
	if n := len(b.blocks); n > 0 {
		r.block--
		r.offset = len(b.blocks[n-1].data)
	}
	return r, b.last
}

// Behind gives a reader of what comes behind a place; false if some of that is not here any more, or the place is not
// reached yet.
func (b *Buffer) Behind(p Place) (*Reader, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.compare(b.since) < 0 || p.Index > b.last {
		return nil, false
	}
	at, _ := slices.BinarySearchFunc(b.blocks, p, func(k block, p Place) int {
		if k.last.compare(p) <= 0 {
			return -1
		}
		return 1
	})
	r := &Reader{buffer: b, restart: b.restart, block: b.first + uint64(at)}
	if at == len(b.blocks) {
		if at > 0 {
			r.block--
			r.offset = len(b.blocks[at-1].data)
		}
		return r, true
	}
	for data := b.blocks[at].data; ; {
		_, next, rest := decode(data)
		if next.compare(p) > 0 {
			return r, true
		}
		r.offset, data = r.offset+len(data)-len(rest), rest
	}
}

// Read is what a Reader finds.
type Read struct {
	Events []session.Event
	Places []Place
	// Lost: some of what comes next was dropped, or the buffer was restarted. The reader is of no use any more.
	Lost bool
	// Through is the newest entry when there was nothing more to read; then More is closed when there is. Otherwise More
	// is nil.
	Through uint64
	More    <-chan struct{}
}

// Next reads up to the end of a block. It never waits.
func (r *Reader) Next() (out Read) {
	var data []byte
	if data, out = r.take(); len(data) == 0 {
		return out
	}
	for len(data) > 0 {
		e, at, rest := decode(data)
		out.Events, out.Places, data = append(out.Events, e), append(out.Places, at), rest
	}
	return out
}

// take returns records, or in their absence what there is to say.
func (r *Reader) take() ([]byte, Read) {
	b := r.buffer
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.restart != b.restart || r.block < b.first {
		return nil, Read{Lost: true}
	}
	for at := int(r.block - b.first); at < len(b.blocks); at++ {
		if data := b.blocks[at].data[r.offset:]; len(data) > 0 {
			r.offset += len(data)
			return data, Read{}
		}
		if at+1 < len(b.blocks) {
			r.block, r.offset = r.block+1, 0
		}
	}
	if b.wake == nil {
		b.wake = make(chan struct{})
	}
	return nil, Read{Through: b.last, More: b.wake}
}
