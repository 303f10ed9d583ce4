package link_test

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

var (
	keyA = []byte("gossip-key-A-of-32-bytes--------")
	keyB = []byte("gossip-key-B-of-32-bytes--------")
)

// pair is a server and a client with their logs.
type pair struct {
	server, client       *link.Link
	serverLog, clientLog *logBuffer
}

// openPair opens both sides with an echo method for both purposes that carry calls, and serves.
func openPair(t *testing.T, server, client link.Config) pair {
	t.Helper()
	p := pair{serverLog: &logBuffer{}, clientLog: &logBuffer{}}
	server.Logger, client.Logger = p.serverLog.logger(), p.clientLog.logger()
	p.server, p.client = open(t, server), open(t, client)
	p.server.RegisterRPCHandler("echo", link.PurposeRPC, echo)
	p.server.RegisterRPCHandler("echo", link.PurposeBootstrap, echo)
	p.server.Serve()
	return p
}

// call sends a probe over purpose, as calls or as a Raft stream.
func (p pair) call(t *testing.T, purpose link.ConnPurpose) error {
	t.Helper()
	if purpose == link.PurposeRaft {
		conn, err := p.client.RaftStreamLayer().Dial("b@"+addressOf(p.server), waitLimit)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	got, err := p.client.Call(bounded(t), p.server.Addr(), purpose, "echo", []byte("hello"))
	if err == nil && string(got) != "hello" {
		t.Errorf("response = %q, want the payload", got)
	}
	return err
}

func TestHandshake_Accepts(t *testing.T) {
	t.Parallel()
	both := func(f func(*link.Config)) func(a, b *link.Config) { return func(a, b *link.Config) { f(a); f(b) } }
	allow := func(remote link.Identity, p link.ConnPurpose) bool {
		return remote == link.Identity{NodeID: "a", ClusterID: "c1"} && p == link.PurposeRaft
	}
	for _, tc := range []struct {
		name    string
		purpose link.ConnPurpose
		set     func(a, b *link.Config)
	}{
		{"calls with the same key", link.PurposeRPC, both(func(c *link.Config) { c.GossipKey = keyA })},
		{"raft with the same key", link.PurposeRaft, both(func(c *link.Config) { c.GossipKey = keyA })},
		{"keys being rotated", link.PurposeRPC, func(a, b *link.Config) {
			a.GossipKeys = func() [][]byte { return [][]byte{keyA, keyB} }
			b.GossipKeys = func() [][]byte { return [][]byte{keyB, keyA} }
		}},
		{"bootstrap between nodes without a cluster", link.PurposeBootstrap, func(a, b *link.Config) {
			a.Identity, b.Identity = as("a", ""), as("b", "")
		}},
		{"bootstrap: a new node calls a member", link.PurposeBootstrap, func(a, b *link.Config) { a.Identity = as("a", "") }},
		{"raft of a stored proposal's member to a node without a cluster", link.PurposeRaft, func(a, b *link.Config) {
			b.Identity, b.AllowBeforeJoin = as("b", ""), allow
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			client, server := link.Config{Identity: as("a", "c1")}, link.Config{Identity: as("b", "c1")}
			tc.set(&client, &server)
			if err := openPair(t, server, client).call(t, tc.purpose); err != nil {
				t.Errorf("rejected: %v", err)
			}
		})
	}
}

func TestHandshake_Rejects(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name     string
		purpose  link.ConnPurpose
		set      func(a, b *link.Config)
		contains []string // substrings of the message on each side
	}{
		{"another cluster, calls", link.PurposeRPC, func(a, b *link.Config) { b.Identity = as("b", "c2") }, []string{"c1",
			"c2"}},
		{"another cluster, raft", link.PurposeRaft, func(a, b *link.Config) { b.Identity = as("b", "c2") }, []string{"c1",
			"c2"}},
		{"another key", link.PurposeRPC, func(a, b *link.Config) { a.GossipKey, b.GossipKey = keyA, keyB },
			[]string{"gossip key"}},
		{"another key, bootstrap", link.PurposeBootstrap, func(a, b *link.Config) { a.GossipKey, b.GossipKey = keyA, keyB },
			[]string{"gossip key"}},
		{"another key, raft", link.PurposeRaft, func(a, b *link.Config) { a.GossipKey, b.GossipKey = keyA, keyB },
			[]string{"gossip key"}},
		{"the keys' place", link.PurposeRPC, func(a, b *link.Config) {
			a.GossipKey, b.GossipKey, a.KeysFrom, b.KeysFrom = keyA, keyB, "data/gossip.keys", "data/gossip.keys"
		}, []string{"data/gossip.keys"}},
		{"a newcomer calls", link.PurposeRPC, func(a, b *link.Config) { a.Identity = as("a", "") },
			[]string{"must join first"}},
		{"two newcomers", link.PurposeRaft, func(a, b *link.Config) { a.Identity, b.Identity = as("a", ""), as("b", "") },
			[]string{"must join first"}},
		{"raft to a node without a cluster that knows of no proposal", link.PurposeRaft, func(a, b *link.Config) {
			b.Identity = as("b",
				"")
		}, []string{"must join first"}},
		{"raft to a node without a cluster with another proposal", link.PurposeRaft, func(a, b *link.Config) {
			b.Identity = as("b", "")
			b.AllowBeforeJoin = func(remote link.Identity, _ link.ConnPurpose) bool { return remote.ClusterID == "c9" }
		}, []string{"must join first"}},
		{"a copied data directory", link.PurposeRaft, func(a, b *link.Config) { a.Identity = as("b", "c1") },
			[]string{"data directory was copied"}},
		{"wrong node at the address", link.PurposeRaft, func(a, b *link.Config) { b.Identity = as("x", "c1") },
			[]string{"expected"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			client, server := link.Config{Identity: as("a", "c1")}, link.Config{Identity: as("b", "c1")}
			tc.set(&client, &server)
			p := openPair(t, server, client)
			err := p.call(t, tc.purpose)
			if !errors.Is(err, link.ErrRejected) {
				t.Fatalf("error = %v, want ErrRejected", err)
			}
			for _, want := range tc.contains {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error %q does not contain %q", err, want)
				}
				for side, log := range map[string]*logBuffer{"server": p.serverLog, "client": p.clientLog} {
					testutil.Eventually(t, fmt.Sprintf("%s logs %q", side, want),
						func() bool { return strings.Contains(log.String(), want) })
				}
			}
			noKeys(t, err.Error()+p.serverLog.String()+p.clientLog.String())
		})
	}
}

// noKeys fails the test if text contains a gossip key in any common encoding.
func noKeys(t *testing.T, text string) {
	t.Helper()
	for _, key := range [][]byte{keyA, keyB} {
		for _, secret := range []string{string(key), hex.EncodeToString(key), base64.StdEncoding.EncodeToString(key),
			fmt.Sprint(key)} {
			if strings.Contains(text, secret) {
				t.Errorf("a gossip key shows in %q", text)
			}
		}
	}
}

func TestHandshake_LogsRejectionOnce(t *testing.T) {
	t.Parallel()
	p := openPair(t, link.Config{Identity: as("b", "c2")}, link.Config{Identity: as("a", "c1")})
	for range 5 {
		if _, err := p.client.RaftStreamLayer().Dial("b@"+addressOf(p.server), waitLimit); !errors.Is(err, link.ErrRejected) {
			t.Fatalf("error = %v, want ErrRejected", err)
		}
	}
	testutil.Eventually(t, "five rejections are counted", func() bool { return p.server.Stats().HandshakesRejected == 5 })
	for side, log := range map[string]*logBuffer{"server": p.serverLog, "client": p.clientLog} {
		if got := bytes.Count([]byte(log.String()), []byte("\n")); got != 1 {
			t.Errorf("the %s wrote %d lines, want 1", side, got)
		}
	}
}

func TestCallExpect_NeverReachesWrongNode(t *testing.T) {
	t.Parallel()
	p := openPair(t, link.Config{Identity: as("b", "c1")}, link.Config{Identity: as("a", "c1")})
	_, err := p.client.CallPeer(bounded(t), link.Peer{Addr: p.server.Addr(), NodeID: "z"}, link.PurposeRPC, "echo", nil)
	if !errors.Is(err, link.ErrWrongNode) || !errors.Is(err, link.ErrUnreachable) {
		t.Errorf("error = %v, want ErrWrongNode and ErrUnreachable", err)
	}
	if _, err := p.client.CallPeer(bounded(t), link.Peer{Addr: p.server.Addr(), NodeID: "b"}, link.PurposeRPC, "echo",
		nil); err != nil {
		t.Errorf("call to the right node: %v", err)
	}
	if served := p.server.Stats().CallsServed; served != 1 {
		t.Errorf("calls served = %d, want 1", served)
	}
	id, err := p.client.PeerIdentity(bounded(t), p.server.Addr(), link.PurposeRPC)
	if err != nil || id.NodeID != "b" {
		t.Errorf("peer identity = %v, %v; want node b", id, err)
	}
}

// A node that has taken over another member's address reaches itself there. Its data is sound.
func TestHandshake_WithItselfBlamesTheAddress(t *testing.T) {
	t.Parallel()
	p := openPair(t, link.Config{Identity: as("a", "c1")}, link.Config{Identity: as("b", "c1")})
	p.client = p.server
	err := p.call(t, link.PurposeRaft)
	if !errors.Is(err, link.ErrRejected) || !strings.Contains(err.Error(), "address of another member") {
		t.Errorf("error = %v, want a rejection that names the outdated address", err)
	}
}

func TestOpen_RejectsUnsafePort(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		cfg  link.Config
		ok   bool
	}{
		{"nothing to prove", link.Config{Advertise: "example.test:8701"}, false},
		{"nothing to prove, on loopback", link.Config{Listen: "127.0.0.1:0", Advertise: "example.test:8701"}, false},
		{"key", link.Config{Advertise: "example.test:8701", GossipKey: keyA}, true},
		{"nothing to dial", link.Config{GossipKey: keyA}, false},
		{"short key", link.Config{Advertise: "example.test:8701", GossipKey: keyA[:8]}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			tc.cfg.Listen, tc.cfg.Identity = cmp.Or(tc.cfg.Listen, "0.0.0.0:0"), as("a", "c1")
			l, err := link.Open(tc.cfg)
			if (err == nil) != tc.ok {
				t.Errorf("open: %v, want success %v", err, tc.ok)
			}
			if err == nil {
				if got := l.Addr(); got != "example.test:8701" {
					t.Errorf("address = %q, want the advertised one", got)
				}
				l.Close()
			}
		})
	}
}

// A dialer without the key is rejected, both with an empty proof and with the acceptor's proof reflected.
func TestHandshake_VerifiesDialerProof(t *testing.T) {
	t.Parallel()
	s := open(t, link.Config{Identity: as("b", "c1"), GossipKey: keyA})
	s.Serve()
	for name, proofOf := range map[string]func(theirs []byte) []byte{
		"zeros":     func([]byte) []byte { return nil },
		"reflected": func(theirs []byte) []byte { return theirs },
	} {
		t.Run(name, func(t *testing.T) {
			conn := dialSelfSigned(t, s.Addr())
			send(t, conn, link.EncodeHello(link.PurposeRPC, link.Identity{NodeID: "a", ClusterID: "c1"}))
			receive(t, conn) // the acceptor's hello
			admits, proof, err := link.DecodeVerdict(receive(t, conn))
			if err != nil || !admits {
				t.Fatalf("first verdict: admits %v, %v", admits, err)
			}
			send(t, conn, link.EncodeProof(proofOf(proof)))
			if admits, _, err := link.DecodeVerdict(receive(t, conn)); err != nil || admits {
				t.Errorf("last verdict: admits %v, %v; want a rejection", admits, err)
			}
			if n, err := conn.Read(make([]byte, 1)); err == nil {
				t.Errorf("the connection gave %d bytes more, want its end", n)
			}
		})
	}
}

// dialSelfSigned connects with self-signed TLS and leaves the inner handshake to the test.
func dialSelfSigned(t *testing.T, addr string) *tls.Conn {
	t.Helper()
	conn, err := tls.Dial("tcp", addr, selfSignedTLS(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(waitLimit))
	return conn
}

func selfSignedTLS(t *testing.T) *tls.Config {
	t.Helper()
	config, err := link.SelfSignedTLS()
	if err != nil {
		t.Fatal(err)
	}
	return config
}

func send(t *testing.T, conn net.Conn, body []byte) {
	t.Helper()
	if _, err := conn.Write(link.AppendMessage(nil, body)); err != nil {
		t.Fatal(err)
	}
}

func receive(t *testing.T, conn net.Conn) []byte {
	t.Helper()
	head := make([]byte, 6)
	if _, err := io.ReadFull(conn, head); err != nil {
		t.Fatal(err)
	}
	body := make([]byte, int(head[4])<<8|int(head[5]))
	if _, err := io.ReadFull(conn, body); err != nil {
		t.Fatal(err)
	}
	return body
}
