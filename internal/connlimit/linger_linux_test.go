package connlimit_test

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// closeWithUnsentOutput returns a client that has read nothing of the written bytes, and whose server has closed.
func closeWithUnsentOutput(t *testing.T, limiter *connlimit.Limiter) (client net.Conn, written int) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	_ = client.(*net.TCPConn).SetReadBuffer(128 << 10) // the default depends on the machine
	server, err := limiter.WrapListener(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	output := make([]byte, 1<<20)
	for n := 1; n > 0 || written == 0; written += n { // until a write makes no progress
		_ = server.SetWriteDeadline(time.Now().Add(300 * time.Millisecond))
		if n, err = server.Write(output); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	return client, written
}

func TestClose_LingersUntilOutputIsSent(t *testing.T) {
	t.Parallel()
	limiter := connlimit.New(connlimit.Limits{Total: 1, BoundOutput: true})
	client, written := closeWithUnsentOutput(t, limiter)
	if written > 1<<20 {
		t.Errorf("the kernel took %d bytes for a client that does not read", written)
	}
	if open := limiter.Stats().Open; open != 1 {
		t.Errorf("got %d open connections, want the closed one to count", open)
	}
	if n, err := io.Copy(io.Discard, client); int(n) != written || err != nil {
		t.Errorf("the client read %d bytes and got %v, want %d and the end", n, err, written)
	}
	testutil.Eventually(t, "the connection's removal", func() bool { return limiter.Stats().Open == 0 })
}

func TestClose_EvictionDiscardsUnsentOutput(t *testing.T) {
	t.Parallel()
	limiter := connlimit.New(connlimit.Limits{Total: 1, BoundOutput: true})
	first, _ := closeWithUnsentOutput(t, limiter)
	closeWithUnsentOutput(t, limiter)
	if _, err := io.Copy(io.Discard, first); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the evicted client: got %v, want a reset", err)
	}
}
