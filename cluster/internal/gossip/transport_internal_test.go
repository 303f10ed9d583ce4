package gossip

import (
	"errors"
	"io"
	"log"
	"net"
	"strconv"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/memberlist"
)

// testLabelHeader precedes the messages to the transport of listenOnLoopback.
const testLabelHeader = "\xf4\x04test"

// listenOnLoopback returns a transport without a memberlist.
func listenOnLoopback(t *testing.T) (sockets *guardedTransport, address string) {
	t.Helper()
	mc := memberlist.DefaultLocalConfig()
	mc.BindAddr, mc.BindPort = "127.0.0.1", 0
	mc.Label = "test"
	mc.Logger = log.New(io.Discard, "", 0)
	sockets, err := listen(t.Context(), mc)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sockets.Shutdown() })
	return sockets, net.JoinHostPort(mc.BindAddr, strconv.Itoa(mc.BindPort))
}

// Unauthenticated streams are limited: a new one evicts the oldest.
func TestTransport_LimitsStreamCount(t *testing.T) {
	t.Parallel()
	sockets, address := listenOnLoopback(t)
	const streams = 100
	var ends []net.Conn
	for range streams {
		conn, err := net.Dial("tcp", address)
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

func TestTransport_DropsPacketsInOtherFormats(t *testing.T) {
	t.Parallel()
	sockets, address := listenOnLoopback(t)
	const want = testLabelHeader + "\x01text"
	for _, packet := range []string{testLabelHeader[:3], testLabelHeader, testLabelHeader + "text", want} {
		if _, err := sockets.WriteTo([]byte(packet), address); err != nil {
			t.Fatal(err)
		}
	}
	for got := <-sockets.PacketCh(); string(got.Buf) != want; got = <-sockets.PacketCh() {
		t.Errorf("got packet %q, want %q", got.Buf, want)
	}
}

func TestTransport_EndsStreamsInOtherFormats(t *testing.T) {
	t.Parallel()
	sockets, address := listenOnLoopback(t)
	for message, want := range map[string]error{"\x01text": nil, "text": errUnsupportedFormat} {
		for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader} {
			dialed, err := sockets.DialTimeout(address, time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			defer dialed.Close()
			accepted := <-sockets.StreamCh()
			defer accepted.Close()
			send := func(from, to net.Conn, stream string) {
				if _, err := io.WriteString(from, stream); err != nil {
					t.Fatal(err)
				}
				if _, err := io.ReadFull(split(to), make([]byte, len(stream))); !errors.Is(err, want) {
					t.Errorf("stream %q: got %v, want %v", stream, err, want)
				}
			}
			send(dialed, accepted, testLabelHeader+"head:"+message)
			send(accepted, dialed, "head:"+message)
		}
	}
}
