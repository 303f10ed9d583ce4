package connlimit_test

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestAbandonedRequests_AreNoticedWithoutFailedReadOrWrite(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := socket.Listener{Listener: l}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	// turnsAfterFlood lets one socket stand for all connections of a flood.
	turnsAfterFlood := func() (turns int) {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t, connlimit.Limits{Total: 1000, Yield: func() { turns++ }})
			for range 2 * floodRequests {
				p.set.Add(server).BeginRequest()
			}
			turns = 0
			_ = read(p.connect("next", "127.0.0.1"), 100)
		})
		return turns
	}
	if got := turnsAfterFlood(); got != 1 {
		t.Errorf("while the client waits: got %d turns, want only that of a crowd", got)
	}
	_ = client.Close()
	testutil.Eventually(t, "the disconnect", func() bool { return socket.HasPeerClosed(server) })
	if got := turnsAfterFlood(); got != 2 {
		t.Errorf("after the client has left: got %d turns, want 2", got)
	}
}
