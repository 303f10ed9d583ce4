package gossip

import (
	"errors"
	"io"
	"log"
	"net"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

// What strangers may make a node hold: memberlist reads a stream to its end before it knows who has sent it. An
// exchange of members takes some milliseconds every 30 s, and less than 1 KiB for each member.
const (
	maxStreams        = 32 // at once; a new one takes the place of the oldest
	maxStreamsPerSite = 16
	maxStreamBytes    = 1 << 20
)

// transport is memberlist's own, with bounds for the streams that others open.
type transport struct {
	*memberlist.NetTransport
	limits  *connlimit.Set
	bounded chan net.Conn
	done    chan struct{}
	work    sync.WaitGroup
}

// bindTries is how often a free port is looked for that neither TCP nor UDP uses.
const bindTries = 10

// listen binds the sockets. Port 0 takes a free one, which mc has then.
func listen(mc *memberlist.Config, logger *log.Logger) (*transport, error) {
	tries := 1
	if mc.BindPort == 0 {
		tries = bindTries
	}
	var (
		inner *memberlist.NetTransport
		err   error
	)
	for range tries {
		inner, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{mc.BindAddr}, BindPort: mc.BindPort, Logger: logger,
		})
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	if mc.BindPort == 0 {
		mc.BindPort = inner.GetAutoBindPort()
		mc.AdvertisePort = mc.BindPort
	}
	t := &transport{
		NetTransport: inner, bounded: make(chan net.Conn), done: make(chan struct{}),
		limits: connlimit.New(connlimit.Limits{Total: maxStreams, PerSite: maxStreamsPerSite}),
	}
	t.work.Go(t.bound)
	return t, nil
}

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.bounded }

// bound passes streams on until Shutdown.
func (t *transport) bound() {
	for {
		select {
		case raw := <-t.NetTransport.StreamCh():
			conn := t.limits.Add(raw)
			if conn == nil {
				continue
			}
			select {
			case t.bounded <- &stream{Conn: conn, left: maxStreamBytes}:
			case <-t.done:
				_ = conn.Close()
				return
			}
		case <-t.done:
			return
		}
	}
}

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() error {
	err := t.NetTransport.Shutdown() // it waits until its last stream was taken
	close(t.done)
	t.work.Wait()
	return err
}

// errStreamTooLong: nothing that members send is that long.
var errStreamTooLong = errors.New("the stream is longer than the state of a cluster can be")

// stream ends after so many bytes.
type stream struct {
	net.Conn
	left int
}

// Read implements io.Reader.
func (s *stream) Read(b []byte) (int, error) {
	if s.left == 0 {
		return 0, errStreamTooLong
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, err
}

var (
	_ memberlist.NodeAwareTransport = (*transport)(nil)
	_ io.Reader                     = (*stream)(nil)
)
