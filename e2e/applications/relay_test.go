//go:build integration

package applications_test

import (
	"io"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
)

// writeCommand matches the start of a command that stores a value. Clients send this part in one piece.
var writeCommand = regexp.MustCompile(`(?i)\*\d+\r\n\$\d+\r\n(SET|P?SETEX|HM?SET)\r\n`)

// relay forwards TCP connections to a Redis server and can delay a write. It turns any request of an unmodified
// application into one that is still in flight during a logout.
type relay struct {
	address string
	onWrite atomic.Pointer[func()]
}

func startRelay(t *testing.T, server string) *relay {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{address: listener.Addr().String()}
	var connections sync.WaitGroup
	connections.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			connections.Go(func() { r.forward(client, server) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		connections.Wait()
	})
	return r
}

// holdNextWrite blocks the next write, and the rest of its connection, until release is called. held is closed when
// that write arrives.
func (r *relay) holdNextWrite() (held <-chan struct{}, release func()) {
	arrived, released := make(chan struct{}), make(chan struct{})
	hold := func() {
		close(arrived)
		<-released
	}
	r.onWrite.Store(&hold)
	return arrived, sync.OnceFunc(func() { close(released) })
}

func (r *relay) forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return // the application reports the closed connection
	}
	defer server.Close()
	go func() {
		_, _ = io.Copy(client, server)
		client.Close()
	}()
	buffer := make([]byte, 32<<10)
	for {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		if r.onWrite.Load() != nil && writeCommand.Match(buffer[:n]) {
			if hold := r.onWrite.Swap(nil); hold != nil {
				(*hold)()
			}
		}
		if _, err := server.Write(buffer[:n]); err != nil {
			return
		}
	}
}
