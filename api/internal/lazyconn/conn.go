// Package lazyconn makes connections cheaper for the server of net/http.
//
// For each request, net/http does work that hardly any request needs:
//
//   - It changes deadlines about eight times. Here, a deadline is only noted while an earlier one is set below. When
//     that one passes, the connection sets the one that it should have, and goes on.
//   - It tries to read one more byte while the request is answered, to notice that the client has gone. Here, such a
//     read begins only when the request takes longer than Patience.
//
// A Conn does what its user asks, whoever that is: reads of one byte are later at most, and never lost.
package lazyconn

import (
	"net"
	"sync"
	"time"
)

// Patience is how long a read of one byte waits, at least, before it begins. It may be twice as long.
const Patience = 100 * time.Millisecond

// Listener returns l with connections of type *Conn.
func Listener(l net.Listener) net.Listener { return &listener{l, newSweeper()} }

type listener struct {
	net.Listener
	sweeper *sweeper
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	below, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newConn(below, l.sweeper), nil
}

// Conn is a connection as net/http's server likes it.
type Conn struct {
	net.Conn
	reads, writes deadline
	sweeper       *sweeper

	// Reads of one byte, numbered from 1. Those after resumed wait. Guarded by reads.mu.
	single, resumed uint64
	resume          sync.Cond
	closed          bool
}

func newConn(below net.Conn, s *sweeper) *Conn {
	c := &Conn{Conn: below, sweeper: s}
	c.reads.set, c.writes.set = below.SetReadDeadline, below.SetWriteDeadline
	c.resume.L = &c.reads.mu
	return c
}

// NetConn returns the connection below.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	if len(b) == 1 {
		c.pause()
	}
	for {
		if err := c.reads.begin(); err != nil {
			return 0, err
		}
		n, err := c.Conn.Read(b)
		if goOn := c.reads.end(err); !goOn || n > 0 {
			return n, err
		}
	}
}

// pause returns after Patience, or as soon as somebody wants something else of the reads.
func (c *Conn) pause() {
	c.reads.mu.Lock()
	defer c.reads.mu.Unlock()
	if c.closed || !c.reads.wanted.IsZero() {
		return
	}
	c.single++
	number := c.single
	c.sweeper.add(c, number)
	for c.resumed < number {
		c.resume.Wait()
	}
}

// resumeLocked lets the reads of one byte begin, up to the one with that number.
func (c *Conn) resumeLocked(number uint64) {
	if c.resumed < number {
		c.resumed = number
		c.resume.Broadcast()
	}
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (written int, err error) {
	for {
		if err := c.writes.begin(); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(b[written:])
		written += n
		if goOn := c.writes.end(err); !goOn {
			return written, err
		}
	}
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.reads.mu.Lock()
	defer c.reads.mu.Unlock()
	if !t.IsZero() {
		c.resumeLocked(c.single)
	}
	return c.reads.want(t)
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.writes.mu.Lock()
	defer c.writes.mu.Unlock()
	return c.writes.want(t)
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
	c.resumeLocked(c.single)
	return err
}
