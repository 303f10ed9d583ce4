package connlimit_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

const unreadBytes = 20 << 10

func newSocketBudget(maxBytes int64) *socketbudget.Budget {
	return socketbudget.New(func() int64 { return maxBytes }, slog.New(slog.DiscardHandler))
}

// dialWithUnreadInput returns both ends of a connection from an address of the loopback network. The server has
// received bytes, and read none.
func dialWithUnreadInput(t *testing.T, from string, bytes int) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	if client, err = dialer.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	if _, err := client.Write(make([]byte, bytes)); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the input's arrival", func() bool { return socket.BufferedBytes(server) >= int64(bytes) })
	return client, server
}

func wantReset(t *testing.T, client net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, client); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the evicted client: got %v, want a reset", err)
	}
}

func TestBuffers_EvictPinnedConnectionsOfLargestOwner(t *testing.T) {
	t.Parallel()
	budget := newSocketBudget(7 * unreadBytes)
	limiter := connlimit.New(connlimit.Limits{Total: 100, Buffers: budget})
	add := func(owner string, bytes int) *connlimit.Conn {
		_, server := dialWithUnreadInput(t, "127.0.0.1", bytes)
		c := limiter.Add(server)
		c.Pin(owner)
		return c
	}
	other := add("shop", 2*unreadBytes)
	for range 10 {
		add("flood", unreadBytes)
	}
	budget.Enforce()
	evicted := int(budget.Evicted())
	if evicted < 5 || other.Context().Err() != nil {
		t.Errorf("evicted %d connections, want at least 5 of the flood; the other: %v", evicted, other.Context().Err())
	}
	if open, tracked := limiter.Stats().Open, budget.Enforce(); open != 11-evicted || tracked != open {
		t.Errorf("%d connections are open and %d tracked, want %d", open, tracked, 11-evicted)
	}
}

func TestBuffers_AllocationsWithoutKeyCountAsOne(t *testing.T) {
	t.Parallel()
	budget := newSocketBudget(7 * unreadBytes)
	limiter := connlimit.New(connlimit.Limits{Total: 100, Buffers: budget})
	_, server := dialWithUnreadInput(t, "127.0.0.1", 2*unreadBytes)
	service := limiter.Add(server)
	service.MarkAuthenticated("shop")
	for i := range byte(10) {
		_, server := dialWithUnreadInput(t, net.IPv4(127, 1+i, 0, 1).String(), unreadBytes)
		limiter.Add(server)
	}
	budget.Enforce()
	if budget.Evicted() < 5 || service.Context().Err() != nil {
		t.Errorf("evicted %d connections, want at least 5 of the flood; the service: %v",
			budget.Evicted(), service.Context().Err())
	}
}

func TestBuffers_CountLingeringConnection(t *testing.T) {
	t.Parallel()
	budget := newSocketBudget(1)
	limiter := connlimit.New(connlimit.Limits{Total: 1, BoundOutput: true, Buffers: budget})
	client, _ := closeWithUnsentOutput(t, limiter)
	budget.Enforce()
	wantReset(t, client)
}

func TestBuffers_CountConnectionsInBacklog(t *testing.T) {
	t.Parallel()
	budget := newSocketBudget(1)
	limiter := connlimit.New(connlimit.Limits{Total: 1, Buffers: budget})
	started, resume := make(chan struct{}), make(chan struct{})
	backlog := limiter.NewBacklog(connlimit.BacklogConfig{Size: 10, Timeout: time.Minute}, func(*connlimit.Conn) {
		close(started)
		<-resume
	})
	defer backlog.Close()
	defer close(resume)
	_, first := dialWithUnreadInput(t, "127.0.0.1", 0)
	backlog.Push(first)
	<-started
	client, waiting := dialWithUnreadInput(t, "127.0.0.1", unreadBytes)
	backlog.Push(waiting)

	budget.Enforce()
	wantReset(t, client)
	if tracked := budget.Enforce(); tracked != 1 {
		t.Errorf("%d connections are tracked, want only the first", tracked)
	}
}
