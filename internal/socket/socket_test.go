package socket_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/socket"
)

// pair returns the two ends of a TCP connection.
func pair(t *testing.T) (dialed, accepted net.Conn) {
	t.Helper()
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := socket.Listener{Listener: plain}
	defer listener.Close()
	raw, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	dialed = socket.New(raw)
	if accepted, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		dialed.Close()
		accepted.Close()
	})
	return dialed, accepted
}

func TestConn_DeliversAllUnderBackpressure(t *testing.T) {
	t.Parallel()
	from, to := pair(t)
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	go func() {
		_, _ = from.Write(sent)
		from.Close()
	}()
	received, err := io.ReadAll(to)
	if err != nil || !bytes.Equal(received, sent) {
		t.Fatalf("received %d bytes of %d, error: %v", len(received), len(sent), err)
	}
}

func TestConn_ConcurrentWritesDoNotInterleave(t *testing.T) {
	t.Parallel()
	from, to := pair(t)
	const size = 8 << 20
	for _, letter := range []string{"a", "b"} {
		go func() { _, _ = from.Write(bytes.Repeat([]byte(letter), size)) }()
	}
	received := make([]byte, 2*size)
	if _, err := io.ReadFull(to, received); err != nil {
		t.Fatal(err)
	}
	first := received[:size]
	if n := bytes.Count(first, first[:1]); n != size {
		t.Errorf("%d of the first %d bytes are of the same write, want all", n, size)
	}
}

func TestConn_DeadlineAndCloseInterruptRead(t *testing.T) {
	t.Parallel()
	conn, _ := pair(t)
	conn.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := conn.Read(make([]byte, 1))
	var timeout net.Error
	if !errors.Is(err, os.ErrDeadlineExceeded) || !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("a read past its deadline: %v, want a timeout", err)
	}
	conn.SetReadDeadline(time.Time{})
	ended := make(chan error)
	go func() {
		_, err := conn.Read(make([]byte, 1))
		ended <- err
	}()
	conn.Close()
	if err := <-ended; !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read of a closed connection: %v, want net.ErrClosed", err)
	}
	if _, err := conn.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write to a closed connection: %v, want net.ErrClosed", err)
	}
}

func TestConn_PeerCloses(t *testing.T) {
	t.Parallel()
	conn, other := pair(t)
	other.Close()
	if n, err := conn.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		t.Errorf("read %d bytes, error %v, want io.EOF", n, err)
	}
}

// net/http responds with "400 Bad Request" unless it recognizes the error as a connection failure.
func TestConn_ReturnsNetErrors(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(conn, other net.Conn) error{
		"past the deadline": func(conn, _ net.Conn) error { return conn.SetReadDeadline(time.Now()) },
		"closed":            func(conn, _ net.Conn) error { return conn.Close() },
		"reset": func(_, other net.Conn) error {
			return errors.Join(other.(interface{ SetLinger(seconds int) error }).SetLinger(0), other.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn, other := pair(t)
			if err := fail(conn, other); err != nil {
				t.Fatal(err)
			}
			_, err := conn.Read(make([]byte, 1))
			var failed *net.OpError
			if !errors.As(err, &failed) || failed.Op != "read" || failed.Addr.String() != other.LocalAddr().String() {
				t.Errorf("%v (%T), want a read of net that names the other end", err, err)
			}
		})
	}
}
