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

// relay is a man in the middle that forwards and records every byte it can read.
type relay struct {
	net.Listener
	target string
	// If set, the relay terminates TLS on both sides and sees plaintext. Otherwise it forwards raw bytes.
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
		r.closeAll()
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
		r.wg.Go(func() { r.proxy(near) })
	}
}

// proxy connects near to the target until either side closes.
func (r *relay) proxy(near net.Conn) {
	defer near.Close()
	far, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer far.Close()
	if !r.track(near, far) {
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

// track records connections for closeAll. It returns false if the relay is already closed.
func (r *relay) track(conns ...net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, conns...)
	return !r.ended
}

// closeAll closes all connections.
func (r *relay) closeAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	for _, conn := range r.conns {
		conn.Close()
	}
}

// Write records the relayed bytes.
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

// dialVia returns a dialer that always connects to r.
func dialVia(r **relay) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", (*r).Addr().String())
	}
}

// Both nodes must detect a relay that terminates TLS on each side. The same relay without TLS termination is the
// control.
func TestHandshake_DetectsManInTheMiddle(t *testing.T) {
	t.Parallel()
	for _, purpose := range []link.ConnPurpose{link.PurposeRPC, link.PurposeRaft, link.PurposeBootstrap} {
		t.Run(purpose.String(), func(t *testing.T) {
			t.Parallel()
			var r *relay
			p := openPair(
				t,
				link.Config{Identity: as("node-of-the-server", "c1")},
				link.Config{Identity: as("a", "c1"), Dial: dialVia(&r)},
			)
			r = startRelay(t, p.server.Addr(), selfSignedTLS(t))
			if err := reach(t, p, purpose); !errors.Is(err, link.ErrRejected) {
				t.Fatalf("through a relay that reads: %v, want ErrRejected", err)
			}
			if !r.saw("node-of-the-server") {
				t.Error("the relay did not read the server's hello: it tested nothing")
			}
			for side, log := range map[string]*logBuffer{"server": p.serverLog, "client": p.clientLog} {
				testutil.Eventually(
					t,
					side+" logs the possible interception",
					func() bool { return strings.Contains(log.String(), "being intercepted") },
				)
			}
			if n := p.server.Stats().CallsServed; n != 0 {
				t.Errorf("the server served %d calls", n)
			}
			r = startRelay(t, p.server.Addr(), nil)
			testutil.Eventually(t, "a relay that only passes on is none's business",
				func() bool { return reach(t, p, purpose) == nil })
		})
	}
}

// reach sends a message of the given purpose to the server's address.
func reach(t *testing.T, p pair, purpose link.ConnPurpose) error {
	t.Helper()
	if purpose != link.PurposeRaft {
		_, err := p.client.Call(bounded(t), p.server.Addr(), purpose, "echo", []byte("hello"))
		return err
	}
	conn, err := p.client.RaftStreamLayer().Dial(addressOf(p.server), waitLimit)
	if err == nil {
		err = conn.Close()
	}
	return err
}

// No traffic is readable in transit, for any purpose or authentication method.
func TestLink_EncryptsAllTraffic(t *testing.T) {
	t.Parallel()
	const secret = "hs_a-key-of-a-session-that-must-stay-secret"
	ca := testutil.NewCA()
	for name, cfg := range map[string]link.Config{
		"key":          {GossipKey: keyA},
		"certificates": {TLS: issue(t, ca, t.TempDir(), "node.blue", ca), ClusterName: "blue"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r *relay
			server, client := cfg, cfg
			server.Identity, client.Identity, client.Dial = as("b", "c1"), as("a", "c1"), dialVia(&r)
			p := openPair(t, server, client)
			r = startRelay(t, p.server.Addr(), nil)
			for _, purpose := range []link.ConnPurpose{link.PurposeRPC, link.PurposeBootstrap} {
				if got, err := p.client.Call(bounded(t), p.server.Addr(), purpose, "echo", []byte(secret)); err != nil ||
					string(got) != secret {
					t.Errorf("%s: %q, %v", purpose, got, err)
				}
			}
			stream, err := p.client.RaftStreamLayer().Dial(addressOf(p.server), waitLimit)
			if err != nil {
				t.Fatal(err)
			}
			defer stream.Close()
			taken, err := p.server.RaftStreamLayer().Accept()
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
				t.Error("the traffic was readable in transit")
			}
			if !r.saw("\x17\x03\x03") {
				t.Error("no TLS record passed the relay: it tested nothing")
			}
		})
	}
}

// A client without the key is rejected even on loopback, both in plaintext (as earlier releases used) and over TLS.
func TestHandshake_RequiresKeyOnLoopback(t *testing.T) {
	t.Parallel()
	logs := &logBuffer{}
	s := open(t, link.Config{Identity: as("b", "c1"), Logger: logs.logger()})
	s.Serve()
	t.Run("in the clear", func(t *testing.T) {
		conn, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(waitLimit))
		send(t, conn, link.EncodeHello(link.PurposeRPC, link.Identity{NodeID: "a", ClusterID: "c1"}))
		if response, _ := io.ReadAll(conn); len(response) > 0 {
			t.Errorf("response = %q, want none", response)
		}
		testutil.Eventually(t, "the node logs the fix",
			func() bool { return strings.Contains(logs.String(), "older release") })
	})
	t.Run("over TLS", func(t *testing.T) {
		conn := dialSelfSigned(t, s.Addr())
		send(t, conn, link.EncodeHello(link.PurposeRPC, link.Identity{NodeID: "a", ClusterID: "c1"}))
		receive(t, conn) // the hello
		receive(t, conn) // the acceptor's proof
		send(t, conn, link.EncodeProof(nil))
		if admits, _, err := link.DecodeVerdict(receive(t, conn)); err != nil || admits {
			t.Errorf("verdict: admits %v, %v; want a rejection", admits, err)
		}
	})
}
