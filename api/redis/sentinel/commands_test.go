package sentinel_test

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestDiscovery_NamesOwnNode(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a.example", nil)
	n.set(func() { n.peers = []string{"127.0.0.1:1"} })
	const master = "[name sessions ip a.example port 6379 flags master num-other-sentinels 1]"
	for protocol, kind := range map[string]struct{ entry, null string }{"2": {"*", "*-1"}, "3": {"%", "_"}} {
		c := n.dial()
		c.want("HELLO "+protocol+" SETNAME predis", kind.entry+"[server redis version 7.2.0 proto :"+protocol)
		c.want("CLIENT SETINFO lib-name test", "+OK")
		c.want("client setname test", "+OK")
		c.want("CLIENT MAINT_NOTIFICATIONS on", "-ERR")
		c.want("sentinel get-master-addr-by-name sessions", "*[a.example 6379]")
		c.want("SENTINEL MASTER sessions", kind.entry+master)
		c.want("SENTINEL MASTERS", "*["+kind.entry+master+"]")
		c.want("SENTINEL SENTINELS sessions", "*["+kind.entry+"[name 127.0.0.1:1 ip 127.0.0.1 port 1 flags sentinel]]")
		c.want("SENTINEL REPLICAS sessions", "*[]")
		c.want("SENTINEL SLAVES sessions", "*[]")
		c.want("SENTINEL GET-MASTER-ADDR-BY-NAME other", kind.null)
		c.want("SENTINEL MASTER other", "-ERR No such master")
		c.want("ROLE", "*[sentinel *[sessions]]")
		c.want("PING", "+PONG")
		c.want("QUIT", "+OK", closed)
	}
}

func TestCommands_ReachNoDataAndChangeNothing(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", nil)
	c := n.dial()
	c.want("AUTH "+n.applicationKey(), "+OK")
	for command := range strings.SplitSeq("GET k,SET k v,INFO,PUBLISH +switch-master x,SENTINEL FAILOVER sessions,"+
		"SENTINEL SET sessions quorum 1,SENTINEL,SENTINEL MASTER,CLIENT,CLIENT LIST,SUBSCRIBE,PING a b", ",") {
		c.want(command, "-ERR unknown command")
	}
	c.want("AUTH", "-ERR syntax")
	c.want("HELLO 4", "-NOPROTO")
}

func TestAuth_AcceptsApplicationKey(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", nil)
	key, c := n.applicationKey(), n.dial()
	c.want("AUTH "+key, "+OK")
	c.want("AUTH shop "+key, "+OK")
	c.want("HELLO 3 AUTH default "+key, "%[server redis")
	c.want("AUTH other "+key, "-WRONGPASS")
	c.want("HELLO 2 AUTH default wrong", "-WRONGPASS")
	c.want("AUTH wrong", "-WRONGPASS", closed)
	if got := n.metric("auth_failures_total"); got != 3 {
		t.Errorf("counted %v failures, want 3", got)
	}
}

func TestSubscriptions_FollowRedis(t *testing.T) {
	t.Parallel()
	c := startNode(t, "a", nil).dial()
	c.want("SUBSCRIBE a b a", "*[subscribe a :1]", "*[subscribe b :2]", "*[subscribe a :2]")
	c.want("PSUBSCRIBE a", "*[psubscribe a :3]")
	c.want("PING", "*[pong ]")
	c.want("UNSUBSCRIBE", "*[unsubscribe a :2]", "*[unsubscribe b :1]")
	c.want("UNSUBSCRIBE", "*[unsubscribe $-1 :1]")
	c.want("PUNSUBSCRIBE a", "*[punsubscribe a :0]")
	c.want("PING", "+PONG")
}

func TestLimits_BoundEachConnection(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", nil)
	c := n.dial()
	c.want("SUBSCRIBE "+strings.Repeat("x", 65), "-TOOLARGE")
	for i := range 31 {
		c.want(fmt.Sprint("SUBSCRIBE ", i), fmt.Sprintf("*[subscribe %d :%d]", i, i+1))
	}
	c.want("SUBSCRIBE a b", "-TOOLARGE")
	c.want("SUBSCRIBE b", "*[subscribe b :32]")
	for _, input := range []string{"*17", "*1\r\n$5000", "*1\r\n:1", "POST / HTTP/1.1"} {
		n.dial().want(input, "-ERR Protocol error", closed)
	}
}

func TestAuth_ClosesConnectionWhileSnapshotLoads(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", nil)
	key := n.applicationKey()
	finish := n.Log.BeginLoad(t)
	defer finish()
	n.dial().want("AUTH "+key, closed)
}

func TestLimits_EachCommandTakesTurn(t *testing.T) {
	t.Parallel()
	const commands = 5
	var turns atomic.Int64
	c := startNode(t, "a", func(c *sentinel.Config) { c.Connections.Yield = func() { turns.Add(1) } }).dial()
	c.want(strings.Repeat("PING\r\n", commands), slices.Repeat([]string{"+PONG"}, commands)...)
	if got := turns.Load(); got != commands {
		t.Errorf("a pipeline of %d commands took %d turns", commands, got)
	}
}

func TestLimits_KeyProtectsItsShareOfConnections(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", func(c *sentinel.Config) { c.Connections.Total = 2 })
	key, withKey := n.applicationKey(), n.dial()
	withKey.want("AUTH "+key, "+OK")
	keyless := n.dial()
	keyless.want("SUBSCRIBE +switch-master", "*[subscribe")
	beyondShare := n.dial()
	beyondShare.want("AUTH "+key, "+OK")
	keyless.want("", closed)
	n.dial().want("PING", "+PONG")
	beyondShare.want("", closed)
	withKey.want("PING", "+PONG")
}

func TestLimits_KeyGetsShareOfMemory(t *testing.T) {
	t.Parallel()
	var maxBytes atomic.Int64
	maxBytes.Store(math.MaxInt64)
	memory := socketbudget.NewHeap(maxBytes.Load, slog.New(slog.DiscardHandler))
	go memory.Run(t.Context())
	n := startNode(t, "a", func(c *sentinel.Config) { c.Connections.Memory = memory })
	const withKey, keyless, connBytes = 8, 40, 32 << 10
	key := n.applicationKey()
	var pool []*client
	for range withKey {
		c := n.dial()
		c.want("AUTH "+key, "+OK")
		pool = append(pool, c)
	}
	for range keyless {
		n.dial().want("PING", "+PONG")
	}
	testutil.Eventually(t, "the end of all writes", func() bool { return memory.Bytes() == (withKey+keyless)*connBytes })
	maxBytes.Store(3 * withKey * connBytes)
	testutil.Eventually(t, "the evictions", func() bool { return memory.Bytes() <= maxBytes.Load() })
	for _, c := range pool {
		c.want("PING", "+PONG")
	}
}

func TestLimits_EvictionCancelsLogin(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", func(c *sentinel.Config) { c.Connections.Total = 1 })
	fmt.Fprintf(n.dial(), "AUTH stalled %s\r\n", n.applicationKey())
	testutil.Eventually(t, "the login to start", func() bool { return n.stalledLogins.Load() == 1 })
	n.dial().want("PING", "+PONG")
	testutil.Eventually(t, "the login to end", func() bool { return n.stalledLogins.Load() == 0 })
}
