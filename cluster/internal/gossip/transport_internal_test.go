package gossip

import (
	"io"
	"log"
	"net"
	"strconv"
	"testing"

	"github.com/hashicorp/memberlist"
)

// Unauthenticated streams are limited: a new one evicts the oldest.
func TestTransport_LimitsStreamCount(t *testing.T) {
	t.Parallel()
	mc := memberlist.DefaultLocalConfig()
	mc.BindAddr, mc.BindPort = "127.0.0.1", 0
	mc.Logger = log.New(io.Discard, "", 0)
	sockets, err := listen(t.Context(), mc)
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Shutdown()
	const streams = 100
	var ends []net.Conn
	for range streams {
		conn, err := net.Dial("tcp", net.JoinHostPort(mc.BindAddr, strconv.Itoa(mc.BindPort)))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		defer (<-sockets.StreamCh()).Close()
		ends = append(ends, conn)
	}
	for i, conn := range ends[:streams-maxStreamsPerSubnet] {
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Errorf("stream %d: something was read", i)
		}
	}
	if got := sockets.limits.Stats().Open; got != maxStreamsPerSubnet {
		t.Errorf("%d streams are open, want %d", got, maxStreamsPerSubnet)
	}
}
