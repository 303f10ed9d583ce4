package gossip

import (
	"errors"
	"net"

	"github.com/hashicorp/memberlist"
)

// memberlist 0.6.0 can panic on input from unauthenticated peers, on goroutines of its own. It therefore gets only
// messages in the format that nodes send. The numbers are from its files label.go, net.go and security.go.
const (
	labelHeaderBytes  = 2 // before the label: a type and a length
	streamHeaderBytes = 5 // before a stream's only message: a type and a length
	messageFormat     = 1 // the first byte of a message
)

var errUnsupportedFormat = errors.New("the message has an unsupported format")

func checkPacketFormat(packet []byte) error {
	message, _, err := memberlist.RemoveLabelHeaderFromPacket(packet)
	if err != nil {
		return err
	}
	if len(message) == 0 || message[0] != messageFormat {
		return errUnsupportedFormat
	}
	return nil
}

// formatCheckedConn is a stream that ends before a message in another format.
type formatCheckedConn struct {
	net.Conn
	headerBytes int   // still to be read before the message; negative once the message has begun
	err         error // of all further reads
}

// newFormatCheckedConn expects the stream to begin with label; "" = none. memberlist rejects any other label.
func newFormatCheckedConn(conn net.Conn, label string) *formatCheckedConn {
	c := &formatCheckedConn{Conn: conn, headerBytes: streamHeaderBytes}
	if label != "" {
		c.headerBytes += labelHeaderBytes + len(label)
	}
	return c
}

// Read implements io.Reader.
func (c *formatCheckedConn) Read(b []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.Conn.Read(b)
	beginsMessage := c.headerBytes >= 0 && c.headerBytes < n
	if beginsMessage && b[c.headerBytes] != messageFormat {
		c.err = errUnsupportedFormat
		return c.headerBytes, c.err
	}
	c.headerBytes -= n
	return n, err
}
