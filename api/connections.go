package api

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
)

// maxOperatorConnections limits open connections on the operator socket, and on the admin listener. It equals
// the Go client's pool size.
const maxOperatorConnections = 256

// stalledWrite is how long a client may leave a response unread before its connection counts as idle.
const stalledWrite = time.Second

// slowRequest is how long a request may take before its connection counts as idle. A flood can fill a small port
// with faster ones; package connlimit then evicts those of the largest client.
const slowRequest = 250 * time.Millisecond

// tlsListener is tls.NewListener with the limits of package tlslimit. Its inner listener must have a limiter.
type tlsListener struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l tlsListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tlslimit.Server(raw, l.config, unwrapLimitedConn(raw)), nil
}

// connContext lets the requests of a connection tell its limiter when they wait for the client. It also cancels them
// at an eviction, which net/http does not notice once a pipelined request has arrived.
func connContext(ctx context.Context, conn net.Conn) context.Context {
	limited := unwrapLimitedConn(conn)
	if limited == nil {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(limited.Context(), cancel)
	return httpx.WithLimitedConn(ctx, limited)
}

// trackConnState tells the connection limiter which connections are idle. net/http reports a connection as active once
// the request headers are complete, so a client that sends headers slowly counts as idle. It also reports failed TLS
// handshakes.
func (s *Server) trackConnState(conn net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		s.handshakes.ObserveClosed(conn)
	}
	if state != http.StateActive && state != http.StateIdle {
		return
	}
	switch limited := unwrapLimitedConn(conn); {
	case limited == nil:
	case state == http.StateActive:
		limited.BeginRequest()
	default:
		limited.SetInUse(false)
	}
}

// unwrapLimitedConn unwraps TLS and the PROXY protocol. It returns nil if the connection has no limiter.
func unwrapLimitedConn(conn net.Conn) *connlimit.Conn {
	for {
		switch outer := conn.(type) {
		case *connlimit.Conn:
			return outer
		case interface{ NetConn() net.Conn }: // tls.Conn, and its limit
			conn = outer.NetConn()
		case *proxyproto.Conn:
			conn = outer.Raw()
		default:
			return nil
		}
	}
}
