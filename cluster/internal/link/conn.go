package link

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// byteCountingConn is a TCP connection that counts bytes and is closed with its Link, regardless of its current owner.
type byteCountingConn struct {
	net.Conn
	set      *connSet
	counters *statsCounters
	received atomic.Uint64 // bytes read, for detecting a silent connection
	once     sync.Once
	closeErr error
}

// Read implements net.Conn.
func (c *byteCountingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received.Add(uint64(n))
	c.counters.bytesRead.Add(uint64(n))
	return n, err
}

// Write implements net.Conn.
func (c *byteCountingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.counters.bytesWritten.Add(uint64(n))
	return n, err
}

// Close implements net.Conn. Only the first call closes; the others return its error.
func (c *byteCountingConn) Close() error {
	c.once.Do(func() {
		c.closeErr = c.Conn.Close()
		c.set.remove(c)
	})
	return c.closeErr
}

// errTooManyConns means that Config.MaxConns is reached.
var errTooManyConns = errors.New("too many connections")

// connSet holds every open connection of a Link, so that Close also closes those that Raft owns.
type connSet struct {
	mu     sync.Mutex
	conns  map[*byteCountingConn]struct{}
	closed bool
}

// add starts tracking conn. On error the caller must close conn.
func (s *connSet) add(conn net.Conn, n *statsCounters) (*byteCountingConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	t := &byteCountingConn{Conn: conn, set: s, counters: n}
	s.conns[t] = struct{}{}
	n.connections.Add(1)
	return t, nil
}

func (s *connSet) remove(t *byteCountingConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, t)
	t.counters.connections.Add(-1)
}

// closeAll closes every connection and rejects new ones.
func (s *connSet) closeAll() {
	s.mu.Lock()
	s.closed = true
	open := make([]*byteCountingConn, 0, len(s.conns))
	for t := range s.conns {
		open = append(open, t)
	}
	s.mu.Unlock()
	for _, t := range open {
		t.Close() // the error is irrelevant at shutdown
	}
}
