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

// labelled is the beginning of a stream to a pool of start's: memberlist's label header, then the message's type.
func labelled(messageType byte) []byte {
	const label, labelHeader = "cluster-1", 244
	return append(append([]byte{labelHeader, byte(len(label))}, label...), messageType)
}

// encrypted is the type of a message that a key of the ring opens.
const encrypted = 10

// A stream that announces more than a cluster's members can have to say is not read to its end.
func TestALongStreamIsNotHeld(t *testing.T) {
	t.Parallel()
	p := start(t, gossip.Config{Name: "a"})
	conn, err := net.Dial("tcp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const announced = 15 << 20 // memberlist takes up to 20 MiB
	if _, err := conn.Write(binary.BigEndian.AppendUint32(labelled(encrypted), announced)); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(waitLimit))
	written, chunk := 0, make([]byte, 64<<10)
	for written < announced-len(chunk) {
		n, err := conn.Write(chunk)
		written += n
		if err != nil {
			return
		}
	}
	t.Errorf("the node took %d bytes from a stranger", written)
}

// Whatever strangers send, the log stays readable.
func TestStrangersDoNotFillTheLog(t *testing.T) {
	t.Parallel()
	var book logBook
	p := start(t, gossip.Config{Name: "a", Logger: book.logger()})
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
		if _, err := fmt.Fprintf(stream, "%d, says a stranger", i); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, stream) // until it is judged
		stream.Close()
		if _, err := fmt.Fprintf(packets, "%d, says a stranger", i); err != nil {
			t.Fatal(err)
		}
	}
	until(t, p, "both are logged", func() bool {
		return strings.Contains(book.String(), "packet") && strings.Contains(book.String(), "stream")
	})
	if n := strings.Count(book.String(), "\n"); n > 20 {
		t.Errorf("%d lines about %d packets and streams:\n%s", n, 2*sent, book.String())
	}
}
