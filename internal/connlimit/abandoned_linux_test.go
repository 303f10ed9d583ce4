package connlimit_test

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

type socketConn interface {
	net.Conn
	syscall.Conn
}

// unclosableConn keeps its socket open for further connections.
type unclosableConn struct{ socketConn }

func (unclosableConn) Close() error { return nil }

func socketPair(t *testing.T) (client net.Conn, server unclosableConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	accepted, err := socket.Listener{Listener: l}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = accepted.Close() })
	return client, unclosableConn{accepted.(socketConn)}
}

func TestAbandonedRequests_AreNoticedWithoutFailedReadOrWrite(t *testing.T) {
	t.Parallel()
	client, server := socketPair(t)

	// turnsAfterFlood lets one socket stand for all connections of a flood.
	turnsAfterFlood := func() (turns, canceled int) {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() { turns++ }})
			var accepted []*connlimit.Conn
			for range 2 * floodRequests {
				accepted = append(accepted, p.set.Add(server))
			}
			for _, c := range accepted {
				c.BeginRequest()
				if c.Context().Err() != nil {
					canceled++
				}
			}
			turns = 0
			_ = read(p.connect("next", "127.0.0.1"), 100)
		})
		return turns, canceled
	}
	if got, canceled := turnsAfterFlood(); got != 1 || canceled != 0 {
		t.Errorf("while the client waits: got %d turns and %d canceled, want only the turn of a crowd", got, canceled)
	}
	_ = client.Close()
	testutil.Eventually(t, "the disconnect", func() bool { return socket.HasPeerClosed(server) })
	const wantCanceled = 2*floodRequests - 256 // those after the first abandoned ones
	if got, canceled := turnsAfterFlood(); got != 2 || canceled != wantCanceled {
		t.Errorf("after the client has left: got %d turns and %d canceled, want 2 and %d", got, canceled, wantCanceled)
	}
}

func TestAbandonedRequests_OfFloodAreClosedBeforeTheyAreServed(t *testing.T) {
	t.Parallel()
	_, waiting := socketPair(t)
	client, abandoned := socketPair(t)
	_ = client.Close()
	testutil.Eventually(t, "the disconnect", func() bool { return socket.HasPeerClosed(abandoned) })
	for name, c := range map[string]struct {
		flood      string
		conn       net.Conn
		wantClosed bool
	}{
		"flood":             {"127.0.0.1", abandoned, true},
		"client that waits": {"127.0.0.1", waiting, false},
		"another's flood":   {floodAddress, abandoned, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() {}})
			p.sendRequests(c.flood, floodRequests, leave)
			if closed := p.set.Add(c.conn) == nil; closed != c.wantClosed {
				t.Errorf("%s: closed: %t, want %t", name, closed, c.wantClosed)
			}
		})
	}
}
