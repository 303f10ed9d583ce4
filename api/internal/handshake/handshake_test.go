package handshake_test

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/internal/handshake"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

type counter struct {
	prometheus.Counter
	n int
}

func (c *counter) Inc() { c.n++ }

// unreadConn is a client that disconnects instead of reading.
type unreadConn struct{ net.Conn }

func (c unreadConn) Read([]byte) (int, error) { return 0, io.EOF }

func TestMonitor_ReportsOnlyFailedHandshakes(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	connect := func(conn net.Conn, name string) {
		_ = tls.Client(conn, &tls.Config{RootCAs: pool, ServerName: name}).HandshakeContext(t.Context())
	}
	for name, c := range map[string]struct {
		client func(net.Conn)
		failed bool
	}{
		"success":                 {func(conn net.Conn) { connect(conn, "127.0.0.1") }, false},
		"TCP check":               {func(net.Conn) {}, false},
		"TCP check with a reset":  {func(conn net.Conn) { _ = conn.(*net.TCPConn).SetLinger(0) }, false},
		"rejected certificate":    {func(conn net.Conn) { connect(conn, "other.example") }, true},
		"closed without an alert": {func(conn net.Conn) { connect(unreadConn{conn}, "127.0.0.1") }, true},
		"plain text":              {func(conn net.Conn) { _, _ = io.WriteString(conn, "AUTH secret\r\n") }, true},
	} {
		var log strings.Builder
		failures := &counter{}
		m := &handshake.Monitor{Logger: slog.New(slog.NewTextHandler(&log, nil)), Failures: failures}
		m.ObserveClosed(serveOnce(t, certificate, c.client))
		if (failures.n == 1) != c.failed || (log.Len() > 0) != c.failed || strings.Contains(log.String(), "secret") {
			t.Errorf("%s: got %d failures and the log %q", name, failures.n, &log)
		}
	}
}

// serveOnce runs the server's side of a handshake with client, and returns the closed connection.
func serveOnce(t *testing.T, certificate tls.Certificate, client func(net.Conn)) net.Conn {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer dialed.Close()
		client(dialed)
	}()
	secured := tls.Server(socket.New(accepted), &tls.Config{Certificates: []tls.Certificate{certificate}})
	defer secured.Close()
	_ = secured.HandshakeContext(t.Context()) // the monitor finds the result
	return secured
}
