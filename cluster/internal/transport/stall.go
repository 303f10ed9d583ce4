package transport

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft has no deadline for receiving a snapshot, and only one for sending all of it, which can be hours. These limits
// on a transfer without progress are multiples of StreamConfig.Timeout.
const (
	// readStallTimeouts is short, because Raft's main loop reads a snapshot, and responds to no vote meanwhile.
	readStallTimeouts = 2
	// writeStallTimeouts allows for a receiver that waits for its disk.
	writeStallTimeouts = 15
)

// stallLimitedStreams closes connections whose peer stops in the middle of a request.
type stallLimitedStreams struct {
	raft.StreamLayer
	timeout time.Duration
}

// Accept implements net.Listener.
func (s stallLimitedStreams) Accept() (net.Conn, error) {
	conn, err := s.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &acceptedConn{Conn: conn, stall: newStallTimer(conn, readStallTimeouts*s.timeout)}, nil
}

// Dial implements raft.StreamLayer.
func (s stallLimitedStreams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.StreamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	return &dialedConn{Conn: conn, stall: newStallTimer(conn, writeStallTimeouts*s.timeout)}, nil
}

// stallTimer closes a connection unless it is stopped in time. A deadline would replace Raft's own.
type stallTimer struct {
	*time.Timer
	limit time.Duration
}

func newStallTimer(conn net.Conn, limit time.Duration) stallTimer {
	timer := time.AfterFunc(limit, func() { _ = conn.Close() })
	timer.Stop()
	return stallTimer{Timer: timer, limit: limit}
}

func (t stallTimer) start() { t.Reset(t.limit) }

// acceptedConn alternates between reading a request and writing its response. Between requests, it may be idle.
type acceptedConn struct {
	net.Conn
	stall     stallTimer
	inRequest atomic.Bool
}

// Read implements io.Reader.
func (c *acceptedConn) Read(b []byte) (int, error) {
	if c.inRequest.Swap(true) {
		c.stall.start()
		defer c.stall.Stop()
	}
	return c.Conn.Read(b)
}

// Write implements io.Writer.
func (c *acceptedConn) Write(b []byte) (int, error) {
	c.inRequest.Store(false)
	return c.Conn.Write(b)
}

// dialedConn writes requests.
type dialedConn struct {
	net.Conn
	stall stallTimer
}

// Write implements io.Writer.
func (c *dialedConn) Write(b []byte) (int, error) {
	c.stall.start()
	defer c.stall.Stop()
	return c.Conn.Write(b)
}
