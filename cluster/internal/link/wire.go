package link

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"
)

// Bounds of a connection's buffers and waits.
const (
	readBufferBytes = 64 << 10
	// maxQueuedBytes is the write buffer size at which senders block. One frame may exceed it.
	maxQueuedBytes = 4 << 20
	// maxReusedBufferBytes is the largest write buffer that is reused.
	maxReusedBufferBytes = 256 << 10
	// writeTimeout limits one write. A peer that reads nothing for that long is considered dead.
	writeTimeout = 30 * time.Second
	// clientSilentIntervals and serverSilentIntervals are how many ping intervals may pass without received data before
	// that side closes the connection. Only the client sends pings, one per interval.
	clientSilentIntervals = 4
	serverSilentIntervals = 30
)

// errPeerTimeout means that the peer stopped responding to pings.
var errPeerTimeout = errors.New("the peer stopped responding: connection closed")

// framedConn is a connection that carries frames. Senders append to a buffer under mu and one goroutine writes it, so
// that under load many frames share one system call. Reading is left to the clientConn or serverConn that owns it.
type framedConn struct {
	conn    net.Conn
	counted *byteCountingConn // underlies conn and counts its bytes
	reader  *bufio.Reader
	stopped chan struct{} // closed by the first fail
	written chan struct{} // closed when the writer has exited

	mu            sync.Mutex
	work          sync.Cond     // uses mu; wakes the writer when buf has data, or on flush or close
	buf           []byte        // frames not yet given to the writer
	queued        uint64        // total bytes appended
	sent          uint64        // total bytes accepted by the kernel
	spaceFreed    chan struct{} // created by the first waiter, closed when space is available
	spare         []byte        // replaces buf during a write
	writeDeadline time.Time     // current write deadline of conn; owned by the writer
	flushing      bool          // the writer exits when buf is empty
	closed        bool
	err           error // why it closed
}

func newFramedConn(conn net.Conn, counted *byteCountingConn) *framedConn {
	w := &framedConn{
		conn:    conn,
		counted: counted,
		reader:  bufio.NewReaderSize(conn, readBufferBytes),
		stopped: make(chan struct{}),
		written: make(chan struct{}),
	}
	w.work.L = &w.mu
	return w
}

// closeWithError closes the connection and records err as the cause. Only the first call has an effect.
func (c *framedConn) closeWithError(err error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed, c.err = true, err
	c.signalBufferSpace()
	c.work.Broadcast()
	c.mu.Unlock()
	close(c.stopped)
	c.counted.Close() // interrupts pending I/O; no TLS close_notify is needed
}

// flushAndClose makes the writer goroutine send the queued frames and then close the connection.
func (c *framedConn) flushAndClose() {
	c.mu.Lock()
	c.flushing = true
	c.work.Broadcast()
	c.mu.Unlock()
}

// bufferSpaceAvailable returns a channel that is closed when space is available. The caller holds mu.
func (c *framedConn) bufferSpaceAvailable() <-chan struct{} {
	if c.spaceFreed == nil {
		c.spaceFreed = make(chan struct{})
	}
	return c.spaceFreed
}

// signalBufferSpace wakes all senders that wait for space. The caller holds mu.
func (c *framedConn) signalBufferSpace() {
	if c.spaceFreed != nil {
		close(c.spaceFreed)
		c.spaceFreed = nil
	}
}

// isBufferFull reports whether senders must wait. The caller holds mu.
func (c *framedConn) isBufferFull() bool { return len(c.buf) >= maxQueuedBytes }

// wakeWriter counts the frames just appended to buf and wakes the writer goroutine. prevLen is len(buf) before the
// append. The caller holds mu.
func (c *framedConn) wakeWriter(prevLen int) {
	c.queued += uint64(len(c.buf) - prevLen)
	c.work.Signal()
}

// writeQueued writes buf. The caller holds mu, which is released while writing.
func (c *framedConn) writeQueued() error {
	batch := c.buf
	c.buf, c.spare = c.spare, nil
	c.signalBufferSpace()
	c.mu.Unlock()
	n, err := c.write(batch)
	c.mu.Lock()
	c.sent += uint64(n)
	if cap(batch) <= maxReusedBufferBytes {
		c.spare = batch[:0]
	}
	return err
}

// write writes b to the connection. It extends the write deadline only occasionally, because setting it costs as much
// as copying a frame.
func (c *framedConn) write(b []byte) (int, error) {
	if now := time.Now(); c.writeDeadline.Sub(now) < writeTimeout/2 {
		c.writeDeadline = now.Add(writeTimeout)
		if err := c.conn.SetWriteDeadline(c.writeDeadline); err != nil {
			return 0, err
		}
	}
	return c.conn.Write(b)
}

// sendControlFrame queues a frame without a body. It drops the frame if the buffer is full, since the queued data shows
// that this side is alive.
func (c *framedConn) sendControlFrame(kind byte, id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.isBufferFull() {
		return
	}
	before := len(c.buf)
	c.buf = appendFrameHeader(c.buf, kind, id, 0)
	c.wakeWriter(before)
}

// writeLoop writes queued frames until the connection is closed or flushAndClose has drained the queue. Nothing is
// written after it returns.
func (c *framedConn) writeLoop() {
	defer close(c.written)
	c.mu.Lock()
	for c.awaitFramesToWrite() {
		if err := c.writeQueued(); err != nil {
			c.mu.Unlock()
			c.closeWithError(err)
			c.mu.Lock()
		}
	}
	c.mu.Unlock()
	c.closeWithError(ErrClosed)
}

// awaitFramesToWrite waits until there is data. It returns false if the writer should exit.
// The caller holds mu, which is released while waiting.
func (c *framedConn) awaitFramesToWrite() bool {
	for len(c.buf) == 0 && !c.closed && !c.flushing {
		c.work.Wait()
	}
	return !c.closed && len(c.buf) > 0
}

// watchLiveness closes the connection when no data has arrived for the number of intervals given by silence. If probe
// is set, it pings the peer in each silent interval. It counts intervals rather than time, so a process that was
// suspended for a minute sees only one silent interval. retire is called once per interval and reports whether to close
// the connection as idle.
func (c *framedConn) watchLiveness(
	interval time.Duration, maxSilentIntervals int, sendPings bool, closeIfIdle func() bool,
) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	last, silent := c.counted.received.Load(), 0
	for {
		select {
		case <-c.stopped:
			return
		case <-ticker.C:
		}
		if closeIfIdle() {
			c.closeWithError(errIdle)
			return
		}
		if now := c.counted.received.Load(); now != last {
			last, silent = now, 0
			continue
		}
		silent++
		if silent >= maxSilentIntervals {
			c.closeWithError(errPeerTimeout)
			return
		}
		if sendPings {
			c.sendControlFrame(framePing, 0)
		}
	}
}

// errIdle means that the connection was closed after a long time without calls.
var errIdle = errors.New("idle connection closed")
