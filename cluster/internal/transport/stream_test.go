package transport_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// recordingListener passes on the connections that it accepts.
type recordingListener struct {
	loopback
	accepted chan net.Conn
}

func (l recordingListener) Accept() (net.Conn, error) {
	conn, err := l.loopback.Accept()
	if err == nil {
		l.accepted <- conn
	}
	return conn, err
}

// The peer has closed all pooled connections, as a restart does (FIN), or has forgotten them, as a reboot does (RST).
func TestSend_RetriesStalePooledConnections(t *testing.T) {
	t.Parallel()
	const poolSize = 3
	for name, linger := range map[string]int{"closed": -1, "reset": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listener := recordingListener{listen(t), make(chan net.Conn, poolSize+1)}
			peer := raft.NewNetworkTransport(listener, poolSize, time.Minute, io.Discard)
			defer peer.Close()
			tr := overTCP(t)
			vote := func() {
				err := tr.RequestVote("id", peer.LocalAddr(), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
				if err != nil {
					t.Errorf("request a vote: %v", err)
				}
			}
			var wg sync.WaitGroup
			var pending []raft.RPC
			for range poolSize { // concurrent requests fill the pool
				wg.Go(vote)
				pending = append(pending, <-peer.Consumer())
			}
			for _, rpc := range pending {
				rpc.Respond(&raft.RequestVoteResponse{}, nil)
			}
			wg.Wait()
			for range poolSize {
				conn := (<-listener.accepted).(*net.TCPConn)
				if err := errors.Join(conn.SetLinger(linger), conn.Close()); err != nil {
					t.Fatal(err)
				}
			}
			respondToAll(t, peer)
			vote()
		})
	}
}
