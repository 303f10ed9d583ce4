package link_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// relay stands on the way between two nodes and passes on, and keeps, every byte that it can read.
type relay struct {
	net.Listener
	target string
	// With a configuration it speaks TLS with each side, and so reads the text; without one it passes on what it gets.
	tls *tls.Config

	mu    sync.Mutex
	read  bytes.Buffer
	conns []net.Conn
	ended bool
	wg    sync.WaitGroup
}

// startRelay relays to target until the test ends.
func startRelay(t *testing.T, target string, config *tls.Config) *relay {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{Listener: listener, target: target, tls: config}
	r.wg.Go(r.accept)
	t.Cleanup(func() {
		listener.Close()
		r.cut()
		r.wg.Wait()
	})
	return r
}

func (r *relay) accept() {
	for {
		near, err := r.Accept()
		if err != nil {
			return
		}
		r.wg.Go(func() { r.between(near) })
	}
}

// between joins near to a connection of its own to the target, until one of them ends.
func (r *relay) between(near net.Conn) {
	defer near.Close()
	far, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer far.Close()
	if !r.keep(near, far) {
		return
	}
	if r.tls != nil {
		near, far = tls.Server(near, r.tls), tls.Client(far, r.tls)
	}
	var wg sync.WaitGroup
	pass := func(to, from net.Conn) {
		io.Copy(to, io.TeeReader(from, r))
		to.Close()
	}
	wg.Go(func() { pass(far, near) })
	wg.Go(func() { pass(near, far) })
	wg.Wait()
}

// keep notes connections for cut; false = it came too late.
func (r *relay) keep(conns ...net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, conns...)
	return !r.ended
}

// cut ends all connections.
func (r *relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	for _, conn := range r.conns {
		conn.Close()
	}
}

// Write keeps what was read.
func (r *relay) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.read.Write(b)
}

func (r *relay) saw(text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return bytes.Contains(r.read.Bytes(), []byte(text))
}

// passing lets the client reach the server by way of r only.
func passing(r **relay) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", (*r).Addr().String())
	}
}

// Somebody on the way speaks TLS with each of two nodes and passes on all that they say: both must notice and end it.
// The same relay without TLS of its own shows that it is that which they notice.
func TestRelayBetweenTwoTLSConnections(t *testing.T) {
	t.Parallel()
	for _, purpose := range []link.Purpose{link.PurposeRPC, link.PurposeRaft, link.PurposeBootstrap} {
		t.Run(purpose.String(), func(t *testing.T) {
			t.Parallel()
			var r *relay
			p := openPair(
				t,
				link.Config{Identity: as("node-of-the-server", "c1")},
				link.Config{Identity: as("a", "c1"), Dial: passing(&r)},
			)
			r = startRelay(t, p.server.Addr(), selfSignedTLS(t))
			if err := reach(t, p, purpose); !errors.Is(err, link.ErrRefused) {
				t.Fatalf("through a relay that reads: %v, want ErrRefused", err)
			}
			if !r.saw("node-of-the-server") {
				t.Error("the relay did not read the server's hello: it tested nothing")
			}
			for side, log := range map[string]*logBook{"server": p.serverLog, "client": p.clientLog} {
				testutil.Eventually(
					t,
					side+" says what it may be",
					func() bool { return strings.Contains(log.String(), "somebody on the way") },
				)
			}
			if n := p.server.Stats().CallsServed; n != 0 {
				t.Errorf("the server served %d calls", n)
			}
			r = startRelay(t, p.server.Addr(), nil)
			testutil.Eventually(t, "a relay that only passes on is none's business", func() bool { return reach(t, p, purpose) == nil })
		})
	}
}

// reach sends something over purpose to whoever answers at the server's address.
func reach(t *testing.T, p pair, purpose link.Purpose) error {
	t.Helper()
	if purpose != link.PurposeRaft {
		_, err := p.client.Call(bounded(t), p.server.Addr(), purpose, "echo", []byte("hello"))
		return err
	}
	conn, err := p.client.RaftStreams().Dial(addressOf(p.server), waitLimit)
	if err == nil {
		err = conn.Close()
	}
	return err
}

// Nothing that nodes say can be read on the way, whatever they say it for and however they prove themselves.
func TestNothingCanBeReadOnTheWay(t *testing.T) {
	t.Parallel()
	const secret = "hs_a-key-of-a-session-that-nobody-may-read"
	ca := testutil.NewCA()
	for name, cfg := range map[string]link.Config{
		"key":          {GossipKey: keyA},
		"certificates": {TLS: issue(t, ca, t.TempDir(), "node.blue", ca), ClusterName: "blue"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r *relay
			server, client := cfg, cfg
			server.Identity, client.Identity, client.Dial = as("b", "c1"), as("a", "c1"), passing(&r)
			p := openPair(t, server, client)
			r = startRelay(t, p.server.Addr(), nil)
			for _, purpose := range []link.Purpose{link.PurposeRPC, link.PurposeBootstrap} {
				if got, err := p.client.Call(bounded(t), p.server.Addr(), purpose, "echo", []byte(secret)); err != nil ||
					string(got) != secret {
					t.Errorf("%s: %q, %v", purpose, got, err)
				}
			}
			stream, err := p.client.RaftStreams().Dial(addressOf(p.server), waitLimit)
			if err != nil {
				t.Fatal(err)
			}
			defer stream.Close()
			taken, err := p.server.RaftStreams().Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer taken.Close()
			taken.SetDeadline(time.Now().Add(waitLimit))
			got := make([]byte, len(secret))
			if _, err := io.WriteString(stream, secret); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(taken, got); err != nil || string(got) != secret {
				t.Errorf("raft: %q, %v", got, err)
			}
			if r.saw(secret) {
				t.Error("what the nodes said could be read on the way")
			}
			if !r.saw("\x17\x03\x03") {
				t.Error("no TLS record passed the relay: it tested nothing")
			}
		})
	}
}

// A program without the key gets no further than its first word, on loopback as elsewhere: neither in the clear, as
// earlier releases spoke, nor over TLS.
func TestLoopbackAsksForTheKeyToo(t *testing.T) {
	t.Parallel()
	book := &logBook{}
	s := open(t, link.Config{Identity: as("b", "c1"), Logger: book.logger()})
	s.Serve()
	t.Run("in the clear", func(t *testing.T) {
		conn, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(waitLimit))
		send(t, conn, link.EncodeHello(link.PurposeRPC, link.Identity{NodeID: "a", ClusterID: "c1"}))
		if answer, _ := io.ReadAll(conn); len(answer) > 0 {
			t.Errorf("answer = %q, want none", answer)
		}
		testutil.Eventually(t, "the node says what to do", func() bool { return strings.Contains(book.String(), "older release") })
	})
	t.Run("over TLS", func(t *testing.T) {
		conn := dialSelfSigned(t, s.Addr())
		send(t, conn, link.EncodeHello(link.PurposeRPC, link.Identity{NodeID: "a", ClusterID: "c1"}))
		receive(t, conn) // the hello
		receive(t, conn) // the acceptor's proof
		send(t, conn, link.EncodeProof(nil))
		if admits, _, err := link.DecodeVerdict(receive(t, conn)); err != nil || admits {
			t.Errorf("verdict: admits %v, %v; want a refusal", admits, err)
		}
	})
}
