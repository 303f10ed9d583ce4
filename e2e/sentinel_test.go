package e2e_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// startSentinelCluster starts three nodes with Sentinel discovery, and waits until they monitor each other. It returns
// a client of each Sentinel.
func startSentinelCluster(t *testing.T) (c *cluster, sentinels []*goredis.SentinelClient) {
	t.Helper()
	sentinels = make([]*goredis.SentinelClient, 3)
	c = (&cluster{t: t, dir: shortDir(t), redis: true, changes: func(i int, settings fields) {
		address := testutil.ReserveAddress(t)
		settings["protocols"].(fields)["sentinel"] = fields{"listen": address}
		s := goredis.NewSentinelClient(&goredis.Options{Addr: address, ReadTimeout: waitTimeout})
		t.Cleanup(func() { s.Close() })
		sentinels[i] = s
	}}).bootstrap(3)
	for i := range c.nodes {
		testutil.Eventually(t, "probes", func() bool { return c.metric(i, "hydrastore_sentinel_reachable_peers") == 2 })
	}
	return c, sentinels
}

func TestSentinel_AnnouncesStoppingNode(t *testing.T) {
	t.Parallel()
	c, sentinels := startSentinelCluster(t)
	for i, s := range sentinels {
		got, err := s.GetMasterAddrByName(t.Context(), "hydrastore").Result()
		if err != nil || strings.Join(got, ":") != c.nodes[i].redis {
			t.Errorf("the Sentinel of %s names %v, %v; want %s", c.nodes[i].name, got, err, c.nodes[i].redis)
		}
	}
	switches := sentinels[1].Subscribe(t.Context(), "+switch-master")
	defer switches.Close()
	if _, err := switches.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.nodes[0].terminate()
	want := strings.ReplaceAll("hydrastore "+c.nodes[0].redis+" "+c.nodes[1].redis, ":", " ")
	for payload := ""; payload != want; { // a slow third node may be announced, too
		received, err := switches.ReceiveTimeout(t.Context(), waitTimeout)
		if err != nil {
			t.Fatalf("got %v, want the message %q", err, want)
		}
		payload = received.(*goredis.Message).Payload
	}
}

// ioredis and Lettuce look for another node only after a disconnect.
func TestSentinel_QuorumLossClosesConnections(t *testing.T) {
	t.Parallel()
	testutil.RequireIntegration(t)
	c, sentinels := startSentinelCluster(t)
	key := c.addApplication("shop").Password
	idle, err := net.Dial("tcp", c.nodes[0].redis)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	idle.SetDeadline(time.Now().Add(waitTimeout))
	fmt.Fprintf(idle, "AUTH %s\r\n", key)
	replies := bufio.NewReader(idle)
	if reply, err := replies.ReadString('\n'); reply != "+OK\r\n" {
		t.Fatalf("AUTH: got %q, %v", reply, err)
	}
	c.nodes[1].kill()
	c.nodes[2].kill()
	if _, err := replies.ReadByte(); !errors.Is(err, io.EOF) {
		t.Errorf("the idle Redis connection: got %v, want EOF", err)
	}
	if got, err := sentinels[0].GetMasterAddrByName(t.Context(), "hydrastore").Result(); err == nil {
		t.Errorf("a node without a quorum names %v", got)
	}
}
