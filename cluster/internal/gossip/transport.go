package gossip

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// Limits for unauthenticated peers: memberlist reads a whole stream before it authenticates the sender. A state
// exchange takes a few milliseconds every 30 s, and less than 1 KiB per member.
const (
	maxStreams          = 32 // concurrent; a new one evicts the oldest
	maxStreamsPerSubnet = 16
	maxStreamBytes      = 1 << 20
)

// guardedTransport is memberlist's transport with limits on streams, and with the checks of format.go.
type guardedTransport struct {
	*memberlist.NetTransport
	label   string
	logger  *log.Logger
	limits  *connlimit.Limiter
	streams chan net.Conn
	packets chan *memberlist.Packet
	done    chan struct{}
	work    sync.WaitGroup
}

// listen binds the sockets. For port 0 it picks a free port and stores it in mc.
func listen(ctx context.Context, mc *memberlist.Config) (*guardedTransport, error) {
	inner, err := bind(ctx, mc)
	if err != nil {
		return nil, err
	}
	if mc.BindPort == 0 {
		mc.BindPort = inner.GetAutoBindPort()
		mc.AdvertisePort = mc.BindPort
	}
	t := &guardedTransport{
		NetTransport: inner, label: mc.Label, logger: mc.Logger,
		streams: make(chan net.Conn), packets: make(chan *memberlist.Packet), done: make(chan struct{}),
		limits: connlimit.New(connlimit.Limits{Total: maxStreams, PerSubnet: maxStreamsPerSubnet}),
	}
	t.work.Go(t.forwardInboundStreams)
	t.work.Go(t.forwardPackets)
	return t, nil
}

// bindTries is the number of attempts to bind a port for both TCP and UDP.
const bindTries = 10

// bind opens memberlist's sockets. For port 0, the kernel picks a TCP port, which can be in use for UDP. For another
// port, the error is the *net.OpError of the failed listen, which memberlist 0.6.0 reduces to text.
func bind(ctx context.Context, mc *memberlist.Config) (transport *memberlist.NetTransport, err error) {
	config := &memberlist.NetTransportConfig{BindAddrs: []string{mc.BindAddr}, BindPort: mc.BindPort, Logger: mc.Logger}
	for range bindTries {
		transport, err = memberlist.NewNetTransport(config)
		if err == nil {
			return transport, nil
		}
		if mc.BindPort == 0 {
			continue
		}
		if cause := checkBindable(ctx, net.JoinHostPort(mc.BindAddr, strconv.Itoa(mc.BindPort))); cause != nil {
			return nil, cause
		}
	}
	return nil, err
}

// checkBindable returns the error of listening at the address for TCP or UDP.
func checkBindable(ctx context.Context, address string) error {
	var config net.ListenConfig
	stream, err := config.Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer stream.Close()
	packets, err := config.ListenPacket(ctx, "udp", address)
	if err != nil {
		return err
	}
	return packets.Close()
}

// StreamCh implements memberlist.Transport.
func (t *guardedTransport) StreamCh() <-chan net.Conn { return t.streams }

// forwardInboundStreams forwards inbound streams, with limits applied, until Shutdown.
func (t *guardedTransport) forwardInboundStreams() {
	for {
		select {
		case raw := <-t.NetTransport.StreamCh():
			conn := t.limits.Add(raw)
			if conn == nil {
				continue
			}
			select {
			case t.streams <- guardStream(conn, t.label):
			case <-t.done:
				_ = conn.Close()
				return
			}
		case <-t.done:
			return
		}
	}
}

// PacketCh implements memberlist.Transport.
func (t *guardedTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// forwardPackets forwards the packets that pass checkPacketFormat, until Shutdown.
func (t *guardedTransport) forwardPackets() {
	for {
		select {
		case packet := <-t.NetTransport.PacketCh():
			if err := checkPacketFormat(packet.Buf); err != nil {
				t.logger.Printf("[ERR] memberlist: discarding packet: %v %s", err, memberlist.LogAddress(packet.From))
				continue
			}
			select {
			case t.packets <- packet:
			case <-t.done:
				return
			}
		case <-t.done:
			return
		}
	}
}

// DialTimeout implements memberlist.Transport.
func (t *guardedTransport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: address}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. Any program may now have a former member's address.
func (t *guardedTransport) DialAddressTimeout(address memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := t.NetTransport.DialAddressTimeout(address, timeout)
	if err != nil {
		return nil, err
	}
	return guardStream(conn, ""), nil // a response has no label
}

// guardStream limits the size and checks the format of a stream that begins with label; "" = none.
func guardStream(conn net.Conn, label string) net.Conn {
	return newFormatCheckedConn(&readLimitedConn{Conn: conn, left: maxStreamBytes}, label)
}

// Shutdown implements memberlist.Transport.
func (t *guardedTransport) Shutdown() error {
	err := t.NetTransport.Shutdown() // blocks until its last stream and packet are received
	close(t.done)
	t.work.Wait()
	return err
}

// errStreamTooLong means that a stream exceeds the size of any valid message.
var errStreamTooLong = errors.New("the stream exceeds the maximum size of a cluster's state")

// readLimitedConn is a connection with a read limit.
type readLimitedConn struct {
	net.Conn
	left int
}

// Read implements io.Reader.
func (c *readLimitedConn) Read(b []byte) (int, error) {
	if c.left == 0 {
		return 0, errStreamTooLong
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

var (
	_ memberlist.NodeAwareTransport = (*guardedTransport)(nil)
	_ io.Reader                     = (*readLimitedConn)(nil)
)
