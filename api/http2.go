package api

import (
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// http2Quota limits the connections that may use HTTP/2. Each has Config.MaxStreams requests in progress, and a client
// can stall them all, so each costs as much memory as that many connections with HTTP/1.1. Further connections are
// offered only HTTP/1.1. It is safe for concurrent use.
type http2Quota struct {
	max     int
	trusted func(netip.Addr) bool // exempt

	mu    sync.Mutex
	conns map[net.Conn]struct{} // below TLS
}

// newHTTP2Quota allows as many streams as the listener allows connections.
func newHTTP2Quota(c Config, trusted func(netip.Addr) bool) *http2Quota {
	return &http2Quota{max: max(1, c.MaxConnections/c.MaxStreams), trusted: trusted, conns: map[net.Conn]struct{}{}}
}

// enforceIn makes config withhold HTTP/2 from the connections beyond the quota.
func (q *http2Quota) enforceIn(config *tls.Config) {
	fallback := config.Clone()
	fallback.NextProtos = []string{"http/1.1"}
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, "h2") && !q.admit(hello.Conn) {
			return fallback, nil
		}
		return config, nil
	}
}

func (q *http2Quota) admit(conn net.Conn) bool {
	if tcp, ok := conn.RemoteAddr().(*net.TCPAddr); ok && q.trusted(tcp.AddrPort().Addr().Unmap()) {
		return true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.conns) >= q.max {
		return false
	}
	q.conns[conn] = struct{}{}
	return true
}

// release ends the count of a closed connection, if it was counted.
func (q *http2Quota) release(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		q.mu.Lock()
		defer q.mu.Unlock()
		delete(q.conns, secure.NetConn())
	}
}
