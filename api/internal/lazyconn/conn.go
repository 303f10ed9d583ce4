// Package lazyconn reduces the per-request connection overhead of the net/http server.
//
// For each request, net/http does work that few requests need:
//   - It changes deadlines about eight times. A Conn only records a deadline while an earlier one is set on the
//     underlying connection. When that one fires, the Conn sets the correct one and retries.
//   - It starts a one-byte background read to detect a disconnect. A Conn starts that read only if the request takes
//     longer than ReadDelay.
//
// A Conn behaves correctly for any caller: one-byte reads may be delayed, but are never lost.
package lazyconn

import (
	"net"
	"sync"
	"time"
)

// ReadDelay is the minimum delay before a one-byte read starts. The maximum is twice as long.
const ReadDelay = 100 * time.Millisecond

// WrapListener wraps l so that it returns connections of type *Conn.
func WrapListener(l net.Listener) net.Listener { return &listener{l, newDelayedReadReleaser()} }

type listener struct {
	net.Listener
	sweeper *delayedReadReleaser
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newConn(inner, l.sweeper), nil
}

// Conn is a net.Conn optimized for the net/http server.
type Conn struct {
	net.Conn
	reads, writes lazyDeadline
	sweeper       *delayedReadReleaser

	// Sequence numbers of the latest delayed one-byte read and of the latest one allowed to proceed, counted from 1.
	// Guarded by reads.mu.
	lastRead, resumed uint64
	resume            sync.Cond
	closed            bool
}

func newConn(inner net.Conn, s *delayedReadReleaser) *Conn {
	c := &Conn{Conn: inner, sweeper: s}
	c.reads.set, c.writes.set = inner.SetReadDeadline, inner.SetWriteDeadline
	c.resume.L = &c.reads.mu
	return c
}

// NetConn returns the underlying connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	if len(b) == 1 {
		c.delayOneByteRead()
	}
	for {
		if err := c.reads.beginIO(); err != nil {
			return 0, err
		}
		n, err := c.Conn.Read(b)
		if retry := c.reads.endIO(err); !retry || n > 0 {
			return n, err
		}
	}
}

// delayOneByteRead returns after ReadDelay, or as soon as a read deadline is set or the connection is closed.
func (c *Conn) delayOneByteRead() {
	c.reads.mu.Lock()
	defer c.reads.mu.Unlock()
	if c.closed || !c.reads.wanted.IsZero() {
		return
	}
	c.lastRead++
	number := c.lastRead
	c.sweeper.scheduleRelease(c, number)
	for c.resumed < number {
		c.resume.Wait()
	}
}

// releaseDelayedReadsLocked unblocks the delayed one-byte reads with sequence numbers up to readSeq.
func (c *Conn) releaseDelayedReadsLocked(readSeq uint64) {
	if c.resumed < readSeq {
		c.resumed = readSeq
		c.resume.Broadcast()
	}
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (written int, err error) {
	for {
		if err := c.writes.beginIO(); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(b[written:])
		written += n
		if retry := c.writes.endIO(err); !retry {
			return written, err
		}
	}
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.reads.mu.Lock()
	defer c.reads.mu.Unlock()
	if !t.IsZero() {
		c.releaseDelayedReadsLocked(c.lastRead)
	}
	return c.reads.update(t)
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.writes.mu.Lock()
	defer c.writes.mu.Unlock()
	return c.writes.update(t)
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	err := c.Conn.Close()
	c.reads.mu.Lock()
	defer c.reads.mu.Unlock()
	c.closed = true
	c.releaseDelayedReadsLocked(c.lastRead)
	return err
}
