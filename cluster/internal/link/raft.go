package link

import (
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// raftBacklog is how many accepted Raft connections can be queued. Raft accepts none until it runs.
const raftBacklog = 64

// RaftStreams returns the stream layer for raft.NewNetworkTransportWithConfig, the same one on every call. Connections
// wait in a bounded queue until Raft accepts them. Closing it stops its Accept, not the Link.
func (l *Link) RaftStreams() raft.StreamLayer { return l.streams }

// ExpectNode returns an address with which the stream layer's Dial accepts only the node nodeID. Raft identifies
// servers by id but dials by address, and a vote from a different node at that address must not count.
func ExpectNode(nodeID string, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(nodeID) + "@" + addr
}

// Expected is the inverse of ExpectNode. Without a node id, any node is accepted. A node id may contain @, but a
// host:port cannot.
func Expected(addr raft.ServerAddress) Peer {
	s := string(addr)
	if i := strings.LastIndexByte(s, '@'); i >= 0 {
		return Peer{Addr: s[i+1:], NodeID: s[:i]}
	}
	return Peer{Addr: s}
}

// raftStreams is the raft.StreamLayer over the peer port.
type raftStreams struct {
	link    *Link
	arrived chan net.Conn
	closed  *onceChan
}

// Accept implements net.Listener.
func (s *raftStreams) Accept() (net.Conn, error) {
	if s.closed.isClosed() {
		return nil, net.ErrClosed
	}
	select {
	case conn := <-s.arrived:
		return conn, nil
	case <-s.closed.ch:
		return nil, net.ErrClosed
	}
}

// offer queues an accepted connection for Raft. It returns false if the stream layer is closed or the queue is full.
func (s *raftStreams) offer(conn net.Conn) bool {
	if s.closed.isClosed() {
		return false
	}
	select {
	case s.arrived <- conn:
		return true
	default:
		return false
	}
}

// Close implements net.Listener. Raft closes the connections that it has accepted.
func (s *raftStreams) Close() error {
	s.closed.close()
	for {
		select {
		case conn := <-s.arrived:
			conn.Close() // never accepted by Raft
		default:
			return nil
		}
	}
}

// Addr implements net.Listener with the advertised address, which Raft writes into its messages.
func (s *raftStreams) Addr() net.Addr { return advertised(s.link.Addr()) }

// Dial implements raft.StreamLayer. address may come from ExpectNode. timeout bounds the TCP connect.
func (s *raftStreams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 {
		timeout = s.link.cfg.DialTimeout
	}
	c, err := s.link.connect(s.link.ctx, Expected(address), PurposeRaft, timeout)
	if err != nil {
		return nil, err
	}
	return c.conn, nil
}

// advertised is a net.Addr that preserves the configured string, including DNS names.
type advertised string

// Network implements net.Addr.
func (advertised) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertised) String() string { return string(a) }
