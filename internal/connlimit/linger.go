package connlimit

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/socket"
)

// The kernel keeps the unsent output of a closed connection for minutes. A client that never reads could thus hold
// memory with any number of connections. So a closed connection keeps its place, as an idle one, until its output is
// sent. If it is evicted, or after maxLinger, the output is discarded.

const (
	// maxUnsentBytes is how much output the kernel holds for a connection before a write blocks. The default of Linux is
	// up to 4 MiB.
	maxUnsentBytes = 64 << 10

	maxLinger  = 30 * time.Second
	lingerPoll = 100 * time.Millisecond
)

// Close implements net.Conn. It does not block. Later calls return the result of the first.
func (c *Conn) Close() error {
	c.once.Do(func() {
		if c.limiter.limits.BoundOutput {
			c.unsent.Store(socket.RetainUnsent(c.Conn))
		}
		if c.unsent.Load() == nil {
			c.remove()
		} else {
			c.Unpin()
			c.BeginWait()
			c.linger(time.Now().Add(maxLinger))
		}
		c.cancel()
		c.forgetReceived()
		c.memory.Close()
		c.closeErr = c.Conn.Close()
	})
	return c.closeErr
}

// linger removes a closed connection once its output is sent, or at end. It does not block.
func (c *Conn) linger(end time.Time) {
	unsent := c.unsent.Load()
	if unsent.Pending() && time.Now().Before(end) {
		time.AfterFunc(lingerPoll, func() { c.linger(end) })
		return
	}
	unsent.Close()
	c.remove()
}

// abort closes an evicted connection, and discards its unsent output.
func (c *Conn) abort() {
	_ = c.Close()
	if unsent := c.unsent.Load(); unsent != nil {
		unsent.Close()
	}
}

func (c *Conn) remove() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.removeLocked(c)
}
