package connlimit

import (
	"sync"
	"time"
)

// readDeadline is the deadline that the server has set for a connection's reads.
type readDeadline struct {
	mu sync.Mutex // held while the connection's deadline changes
	at time.Time  // zero = none
}

// SetReadDeadline implements net.Conn. The time that a trusted proxy's header waits for its turn does not count.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.deadline.mu.Lock()
	defer c.deadline.mu.Unlock()
	c.deadline.at = t
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	c.deadline.mu.Lock()
	defer c.deadline.mu.Unlock()
	c.deadline.at = t
	return c.Conn.SetDeadline(t)
}

// excludeFromReadDeadline postpones the deadline by the time since waitBegan. A deadline from before then stays, since
// servers interrupt a read that way.
func (c *Conn) excludeFromReadDeadline(waitBegan time.Time) {
	c.deadline.mu.Lock()
	defer c.deadline.mu.Unlock()
	if c.deadline.at.After(waitBegan) {
		c.deadline.at = c.deadline.at.Add(time.Since(waitBegan))
		_ = c.Conn.SetReadDeadline(c.deadline.at) // fails only for a closed connection
	}
}
