// Package handshake logs and counts the failed TLS handshakes of a listener. They precede the first request, so no
// request log shows them.
package handshake

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/loglimit"
)

// Monitor observes connections. Set both fields. It is safe for concurrent use.
type Monitor struct {
	Logger   *slog.Logger // gets at most one warning per loglimit.Interval and port
	Failures prometheus.Counter

	limiter loglimit.Limiter
}

// ObserveClosed reports conn if it is a *tls.Conn whose handshake has failed. conn must be closed. A client that sent
// no handshake message, such as a TCP health check, is not reported.
func (m *Monitor) ObserveClosed(conn net.Conn) {
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return
	}
	err := secured.Handshake() //nolint:noctx // returns the stored result, or fails at once on the closed connection
	if err == nil {
		return
	}
	if isDisconnect(err) && secured.ConnectionState().Version == 0 {
		return
	}
	m.Failures.Inc()
	listener := conn.LocalAddr().String()
	_, port, _ := net.SplitHostPort(listener)
	m.limiter.Log(m.Logger, slog.LevelWarn, port,
		"TLS handshake failed; the client must use TLS, trust this node's CA, and expect a name in its certificate",
		"listener", listener, "client", conn.RemoteAddr().String(), "error", err)
}

// isDisconnect reports whether a connection was closed, reset or timed out.
func isDisconnect(err error) bool {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return true
	}
	failed, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && failed.Op == "read"
}
