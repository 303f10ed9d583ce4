package sentinel_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

const switchFromBToA = "*[message +switch-master sessions b 6379 a 6379]"

func subscribeToSwitches(n *node) *client {
	n.t.Helper()
	c := n.dial()
	c.want("SUBSCRIBE +switch-master", "*[subscribe")
	return c
}

func TestLostPeer_IsAnnouncedOverTLS(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	withTLS := func(c *sentinel.Config) { c.TLSCertFile, c.TLSKeyFile = certFile, keyFile }
	a, b := startNode(t, "a", withTLS), startNode(t, "b", withTLS)
	a.dial().want("PING", closed)
	testutil.Eventually(t, "the failed handshake", func() bool { return a.metric("tls_handshake_failures_total") > 0 })
	a.tls = &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}
	channel, pattern := subscribeToSwitches(a), a.dial()
	pattern.want("HELLO 3", "%[")
	pattern.want("PSUBSCRIBE switch-master [-+]sdown", ">[psubscribe", ">[psubscribe") // as node-redis does
	a.monitor(b.address)
	b.sentinel.Close()
	channel.want("", switchFromBToA)
	pattern.want("", ">[pmessage [-+]sdown +sdown slave b:6379 b 6379 @ sessions a 6379]")
}

func TestLostPeer_IsAnnouncedInTurns(t *testing.T) {
	t.Parallel()
	var turns atomic.Int64
	a := startNode(t, "a", func(c *sentinel.Config) { c.Connections.Yield = func() { turns.Add(1) } })
	b := startNode(t, "b", nil)
	subscriber := subscribeToSwitches(a)
	a.monitor(b.address)
	turns.Store(0)
	b.sentinel.Close()
	subscriber.want("", switchFromBToA)
	if got := turns.Load(); got != 1 {
		t.Errorf("got %d turns, want 1", got)
	}
}

func TestLostPeer_IncludesRemovedMember(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	c := subscribeToSwitches(a)
	a.monitor(b.address)
	a.set(func() { a.peers = nil })
	c.want("", switchFromBToA)
}

// startScriptedPeer accepts one connection at a time, and replies to each probe with the string in reply.
func startScriptedPeer(t *testing.T, reply *atomic.Value) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			for probes := bufio.NewScanner(conn); probes.Scan(); {
				io.WriteString(conn, reply.Load().(string))
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

const addressOfB = "*2\r\n$1\r\nb\r\n$4\r\n6379\r\n"

func TestLostPeer_IncludesSilentAndInvalidOnes(t *testing.T) {
	t.Parallel()
	for name, faultyReply := range map[string]string{
		"silent": "", "address with more fields": "*2\r\n$5\r\nb 1 c\r\n$4\r\n6379\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var reply atomic.Value
			reply.Store(addressOfB)
			a := startNode(t, "a", nil)
			c := subscribeToSwitches(a)
			a.monitor(startScriptedPeer(t, &reply))
			reply.Store(faultyReply)
			c.want("", switchFromBToA)
		})
	}
}

// A node that is cut off loses its peers, too. Jedis would follow its message and stay there.
func TestLostPeer_IsNotAnnouncedWithoutQuorum(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	c := subscribeToSwitches(a)
	a.set(func() { a.age = 30 * time.Minute }) // before the loss, but within MaxStaleness
	a.monitor(b.address)
	b.sentinel.Close()
	testutil.Eventually(t, "the loss", func() bool { return a.metric("reachable_peers") == 0 })
	reads := a.stalenessReads.Load()
	testutil.Eventually(t, "checks of the quorum", func() bool { return a.stalenessReads.Load() > reads+8 })
	c.want("PING", "*[pong")
	a.set(func() { a.age = 0 })
	c.want("", switchFromBToA)
}

func TestUnavailableNode_ClosesAllConnections(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*node){
		"not ready": func(n *node) { n.notReady = contract.ErrStarting("test") },
		"no quorum": func(n *node) { n.age = 2 * time.Hour },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "a", nil)
			c := subscribeToSwitches(n)
			if n.redisClosed.Load() != 0 {
				t.Error("an available node closed its Redis connections")
			}
			n.set(func() { fail(n) })
			n.dial().want("HELLO 3", closed)
			c.want("", closed)
			testutil.Eventually(t, "repeated closing", func() bool { return n.redisClosed.Load() > 1 })
			n.set(func() { n.notReady, n.age = nil, 0 })
			testutil.Eventually(t, "a reply", func() bool {
				c := n.dial()
				io.WriteString(c, "PING\r\n")
				return c.read() == "+PONG"
			})
		})
	}
}
