package gossip_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
)

// labelled returns the start of a stream to a test pool: memberlist's label header and the message type.
func labelled(messageType byte) []byte {
	const label, labelHeader = "cluster-1", 244
	return append(append([]byte{labelHeader, byte(len(label))}, label...), messageType)
}

// encrypted is memberlist's type of an encrypted message.
const encrypted = 10

// A stream that announces more data than any cluster state is not read to its end.
func TestTransport_LimitsStreamSize(t *testing.T) {
	t.Parallel()
	p := start(t, gossip.Config{Name: "a"})
	conn, err := net.Dial("tcp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const announced = 15 << 20 // memberlist accepts up to 20 MiB
	if _, err := conn.Write(binary.BigEndian.AppendUint32(labelled(encrypted), announced)); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(waitLimit))
	written, chunk := 0, make([]byte, 64<<10)
	chunk[0] = 1 // the supported format, or the stream would end here
	for written < announced-len(chunk) {
		n, err := conn.Write(chunk)
		written += n
		if err != nil {
			return
		}
	}
	t.Errorf("the node read %d bytes from an unauthenticated peer", written)
}

// Unauthenticated peers cause few log lines, whatever they send.
func TestLogger_RateLimitsUnauthenticatedPeers(t *testing.T) {
	t.Parallel()
	var logs logBuffer
	p := start(t, gossip.Config{Name: "a", Logger: logs.logger()})
	packets, err := net.Dial("udp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	const sent = 300
	for i := range sent {
		stream, err := net.Dial("tcp", p.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Fprintf(stream, "%d, sent by an intruder", i); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, stream) // until the node rejects it
		stream.Close()
		if _, err := fmt.Fprintf(packets, "%d, sent by an intruder", i); err != nil {
			t.Fatal(err)
		}
	}
	until(t, p, "both are logged", func() bool {
		return strings.Contains(logs.String(), "packet") && strings.Contains(logs.String(), "stream")
	})
	if n := strings.Count(logs.String(), "\n"); n > 20 {
		t.Errorf("%d lines about %d packets and streams:\n%s", n, 2*sent, logs.String())
	}
}
