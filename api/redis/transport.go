package redis

import (
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

const (
	// stallDelay is how long a write may take before read-ahead starts.
	stallDelay = 5 * time.Millisecond
	// lingerTimeout is how long a client may take to read its last replies.
	lingerTimeout = time.Second
)

var largeChunks = sync.Pool{New: func() any { return new([largeChunk]byte) }}

// transport is a socket with interruptible reads and read-ahead. Other goroutines may call only interruptRead,
// expire and abort.
type transport struct {
	raw          *connlimit.Conn
	socket       net.Conn // raw, or TLS over it
	account      *memoryAccount
	writeTimeout time.Duration
	writeBy      time.Time // replaces writeTimeout while the replies exceed the budget; otherwise zero

	// ahead has each *chunk that is not parsed yet. A slice would keep its largest size.
	ahead             list.List
	streaming         bool // the last read filled its buffer
	readErr, writeErr error
	woken             atomic.Bool

	expired atomic.Bool // set by expire
	closeBy time.Time   // the deadline of all writes since then; zero before the first

	stall     *time.Timer // runs readAheadWhileWriteBlocks
	writing   atomic.Bool
	stallDone chan struct{}
}

// interruptRead makes the current or next read return early.
func (t *transport) interruptRead() {
	t.woken.Store(true)
	_ = t.raw.SetReadDeadline(time.Unix(1, 0))
}

func (t *transport) abort() { _ = t.raw.Close() }

// expire leaves the write in progress lingerTimeout, and as much to all later writes together.
func (t *transport) expire() {
	t.expired.Store(true)
	_ = t.raw.SetWriteDeadline(time.Now().Add(lingerTimeout))
}

// readSocket reads from the socket once. It returns 0 if the deadline passes, another goroutine interrupts the read, or
// an error occurs.
func (t *transport) readSocket(p []byte, deadline time.Time) int {
	_ = t.raw.SetReadDeadline(deadline)
	if t.readErr != nil || t.woken.Swap(false) {
		// checked after SetReadDeadline, which may have overwritten the deadline set by a concurrent interrupt
		return 0
	}
	n, err := t.socket.Read(p)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.readErr = err
	}
	t.streaming = n == len(p)
	return n
}

// readAhead reads from the socket once and buffers the data for consumeReadAheadBuffer. It returns false if the memory
// budget is exhausted.
func (t *transport) readAhead(scratch []byte, deadline time.Time) bool {
	unused := chunkBytes(len(scratch))
	if !t.account.reserve(unused, buffering) {
		return false
	}
	if n := t.readSocket(scratch, deadline); n > 0 {
		t.ahead.PushBack(newChunk(scratch[:n]))
		unused -= chunkBytes(n)
	}
	t.account.release(unused)
	return true
}

func (t *transport) readAheadLargeChunk(deadline time.Time) bool {
	scratch := largeChunks.Get().(*[largeChunk]byte)
	defer largeChunks.Put(scratch)
	return t.readAhead(scratch[:], deadline)
}

// consumeReadAheadBuffer moves data that was read ahead to p.
func (t *transport) consumeReadAheadBuffer(p []byte) int {
	first := t.ahead.Front()
	if first == nil {
		return 0
	}
	c := first.Value.(*chunk)
	n := c.read(p)
	if len(c.unread) == 0 {
		t.ahead.Remove(first)
		t.account.release(c.sizeBytes())
		c.recycle()
	}
	return n
}

// read returns the next input, from the read-ahead buffer or the socket. Like readSocket, it returns 0 after the
// deadline, an interrupt or an error.
func (t *transport) read(p []byte, deadline time.Time) int {
	if t.ahead.Len() > 0 {
		return t.consumeReadAheadBuffer(p)
	}
	if t.streaming && t.readAheadLargeChunk(deadline) {
		return t.consumeReadAheadBuffer(p)
	}
	return t.readSocket(p, deadline)
}

// isOverBudget reports whether the replies that are being sent could not be charged.
func (t *transport) isOverBudget() bool { return !t.writeBy.IsZero() }

// checkWritable returns the error of an earlier write. Once writeBy has passed, it fails like a write.
func (t *transport) checkWritable() error {
	if t.writeErr == nil && t.isOverBudget() && !time.Now().Before(t.writeBy) {
		t.writeErr = os.ErrDeadlineExceeded
	}
	return t.writeErr
}

// Write implements io.Writer. Its first error is final.
func (t *transport) Write(p []byte) (n int, _ error) {
	if t.writeErr != nil {
		return 0, t.writeErr
	}
	t.setWriteDeadline()
	t.writing.Store(true)
	if t.stall == nil {
		t.stallDone = make(chan struct{})
		t.stall = time.AfterFunc(stallDelay, t.readAheadWhileWriteBlocks)
	} else {
		t.stall.Reset(stallDelay)
	}
	n, t.writeErr = t.socket.Write(p)
	t.writing.Store(false)
	if !t.stall.Stop() {
		t.interruptRead()
		<-t.stallDone
		t.interruptRead() // repeated in case the read-ahead consumed an interrupt from another goroutine
	}
	return n, t.writeErr
}

func (t *transport) setWriteDeadline() {
	deadline := t.writeBy
	if deadline.IsZero() {
		deadline = time.Now().Add(t.writeTimeout)
	}
	_ = t.raw.SetWriteDeadline(deadline)
	if !t.expired.Load() { // checked afterwards, so that the deadline of a concurrent expire is not lost
		return
	}
	if t.closeBy.IsZero() {
		t.closeBy = time.Now().Add(lingerTimeout)
	}
	_ = t.raw.SetWriteDeadline(t.closeBy)
}

func (t *transport) readAheadWhileWriteBlocks() {
	for ok := true; ok && t.writing.Load() && t.readErr == nil; {
		ok = t.readAheadLargeChunk(time.Time{})
	}
	t.stallDone <- struct{}{}
}

// lingerBeforeClose lets the last replies arrive: closing a socket with unread input would reset it and discard them.
func (t *transport) lingerBeforeClose() {
	half, ok := t.raw.Conn.(interface{ CloseWrite() error })
	if !ok || t.writeErr != nil || t.readErr != nil {
		return
	}
	if secured, ok := t.socket.(*tls.Conn); ok {
		_ = secured.CloseWrite()
	}
	if half.CloseWrite() == nil {
		_ = t.raw.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.CopyN(io.Discard, t.raw.Conn, 1<<20)
	}
}
