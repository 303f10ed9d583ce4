package api

import (
	"net"
	"net/http"

	"github.com/pires/go-proxyproto"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// operatorConnections may be open at once on the operator's socket. It is as many as the Go client keeps open.
const operatorConnections = 256

// noteUse tells the limits of connections which of them wait for their clients. net/http reports a connection as
// active once the headers of a request are complete. So a client that sends its headers slowly counts as waiting.
func noteUse(conn net.Conn, state http.ConnState) {
	if state != http.StateActive && state != http.StateIdle {
		return
	}
	if limited := limitedConn(conn); limited != nil {
		limited.SetInUse(state == http.StateActive)
	}
}

// limitedConn finds the connection below TLS and the PROXY protocol. nil = it has no limit.
func limitedConn(conn net.Conn) *connlimit.Conn {
	for {
		switch outer := conn.(type) {
		case *connlimit.Conn:
			return outer
		case interface{ NetConn() net.Conn }: // lazyconn.Conn, tls.Conn
			conn = outer.NetConn()
		case *proxyproto.Conn:
			conn = outer.Raw()
		default:
			return nil
		}
	}
}
