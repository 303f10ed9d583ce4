package link

import (
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// raftBacklog is how many accepted Raft connections can be queued. Raft accepts none until it runs.
const raftBacklog = 64

// RaftStreamLayer returns the stream layer for raft.NewNetworkTransportWithConfig, the same one on every call.
// Connections wait in a bounded queue until Raft accepts them. Closing it stops its Accept, not the Link.
func (l *Link) RaftStreamLayer() raft.StreamLayer { return l.streams }

// AddressWithNodeID returns an address with which the stream layer's Dial accepts only the node nodeID. Raft identifies
// servers by id but dials by address, and a vote from a different node at that address must not count.
func AddressWithNodeID(nodeID string, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(nodeID) + "@" + addr
}

// ParsePeerAddress is the inverse of AddressWithNodeID. Without a node id, any node is accepted. A node id may contain
// @, but a host:port cannot.
func ParsePeerAddress(addr raft.ServerAddress) Peer {
	s := string(addr)
	if i := strings.LastIndexByte(s, '@'); i >= 0 {
		return Peer{Addr: s[i+1:], NodeID: s[:i]}
	}
	return Peer{Addr: s}
}

// raftStreamLayer is the raft.StreamLayer over the peer port.
type raftStreamLayer struct {
	link    *Link
	arrived chan net.Conn
	closed  *onceChan
}

// Accept implements net.Listener.
func (s *raftStreamLayer) Accept() (net.Conn, error) {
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

// enqueueConn queues an accepted connection for Raft. It returns false if the stream layer is closed or the queue is
// full.
func (s *raftStreamLayer) enqueueConn(conn net.Conn) bool {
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
func (s *raftStreamLayer) Close() error {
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
func (s *raftStreamLayer) Addr() net.Addr { return advertisedAddr(s.link.Addr()) }

// Dial implements raft.StreamLayer. address may come from AddressWithNodeID. timeout bounds the TCP connect.
func (s *raftStreamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 {
		timeout = s.link.cfg.DialTimeout
	}
	c, err := s.link.connect(s.link.ctx, ParsePeerAddress(address), PurposeRaft, timeout)
	if err != nil {
		return nil, err
	}
	return c.conn, nil
}

// advertisedAddr is a net.Addr that preserves the configured string, including DNS names.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
