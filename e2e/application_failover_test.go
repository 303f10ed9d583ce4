package e2e_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// appBehindBalancer starts three nodes behind HAProxy and returns an application's connection options.
func appBehindBalancer(t *testing.T, changes func(int, fields)) (*cluster, *goredis.Options) {
	t.Helper()
	c := (&cluster{t: t, dir: shortDir(t), redis: true, changes: changes}).bootstrap(3)
	_, balancer := startBalancer(t, c)
	options := c.addApplication("shop")
	options.Addr = balancer
	return c, options
}

// addApplication creates an application and returns its connection options.
func (c *cluster) addApplication(name string, flags ...string) *goredis.Options {
	c.t.Helper()
	args := []string{"app", "add", name, "--socket", c.nodes[0].dir + "/operator.sock"}
	made := command{args: append(args, flags...)}.run(c.t)
	options, err := goredis.ParseURL(strings.TrimSpace(made.stdout))
	if err != nil || made.code != 0 {
		c.t.Fatalf("make an application: %v\n%s", err, made.stderr)
	}
	options.ReadTimeout = 2 * waitTimeout // the nodes enforce their own timeout
	return options
}

// shopper is an application user whose requests each increment a number in the session.
type shopper struct {
	name           string
	rounds         atomic.Int64
	n              int
	outcomeUnknown bool // the last write got no response
	failed         []error
	worst          time.Duration
}

func (s *shopper) request(ctx context.Context, library *goredis.Client) error {
	begun := time.Now()
	defer func() { s.worst = max(s.worst, time.Since(begun)) }()
	held, err := library.Get(ctx, s.name).Result()
	if err != nil && !errors.Is(err, goredis.Nil) {
		return err
	}
	if s.outcomeUnknown && held == strconv.Itoa(s.n+1) {
		s.n++
	}
	if want := strconv.Itoa(s.n); held != want && s.n > 0 {
		return fmt.Errorf("the session has %q, want %s", held, want)
	}
	err = library.Set(ctx, s.name, s.n+1, time.Hour).Err()
	s.outcomeUnknown = err != nil
	if err == nil {
		s.n++
	}
	return err
}

// runShoppers runs users during and shortly after meanwhile, and returns them.
func runShoppers(t *testing.T, library *goredis.Client, users int, meanwhile func()) []*shopper {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	all := make([]*shopper, users)
	var working sync.WaitGroup
	for i := range all {
		s := &shopper{name: sessionPrefix + strconv.Itoa(i)}
		all[i] = s
		working.Go(func() {
			for ctx.Err() == nil {
				if err := s.request(ctx, library); err != nil && ctx.Err() == nil {
					s.failed = append(s.failed, err)
				}
				s.rounds.Add(1)
			}
		})
	}
	await := func() {
		var from []int64
		for _, s := range all {
			from = append(from, s.rounds.Load())
		}
		for i, s := range all {
			testutil.Eventually(t, s.name+" to go on", func() error {
				if n := s.rounds.Load() - from[i]; n < 20 {
					return fmt.Errorf("%d requests", n)
				}
				return nil
			})
		}
	}
	await()
	meanwhile()
	await()
	cancel()
	working.Wait()
	return all
}

// Behind HAProxy, with a library that retries, users see a delay but no failed request.
func TestApplication_LeaderKilled(t *testing.T) {
	t.Parallel()
	c, options := appBehindBalancer(t, nil)
	options.PoolSize = 30
	library := goredis.NewClient(options)
	defer library.Close()
	admin := c.admin()
	worst := time.Duration(0)
	for _, s := range runShoppers(t, library, 30, func() { c.nodes[c.leader(admin)].kill() }) {
		worst = max(worst, s.worst)
		for _, err := range s.failed {
			t.Errorf("%s: %v", s.name, err)
		}
	}
	t.Logf("the longest request took %v", worst)
}

// HAProxy closes the node's connections, so each client loses only its in-flight request.
func TestApplication_NodeHangs(t *testing.T) {
	t.Parallel()
	c, options := appBehindBalancer(t, nil)
	options.PoolSize, options.MaxRetries = 30, -1
	library := goredis.NewClient(options)
	defer library.Close()
	lost := 0
	for _, s := range runShoppers(t, library, 30, func() { c.nodes[0].freeze() }) {
		lost += len(s.failed)
		if len(s.failed) > 1 {
			t.Errorf("%s has lost %d requests: %v", s.name, len(s.failed), s.failed)
		}
	}
	if lost == 0 {
		t.Error("no request was lost: did the node have no connections?")
	}
}

// freeze suspends the process. It is killed when the test ends.
func (s *server) freeze() {
	s.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		s.t.Fatal(err)
	}
}

// HAProxy keeps the connections of a draining node open. The node closes them between commands.
func TestApplication_NodeDrains(t *testing.T) {
	t.Parallel()
	const drain = 4 * time.Second // HAProxy notices within a second
	c, options := appBehindBalancer(t, func(_ int, settings fields) {
		settings["api"].(fields)["drain_delay"] = drain.String()
	})
	options.MaxRetries = -1
	var open [3]*goredis.Conn // one per node: HAProxy picks the least loaded
	for i := range open {
		library := goredis.NewClient(options)
		defer library.Close()
		open[i] = library.Conn()
		defer open[i].Close()
		if err := open[i].Ping(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
	begun := time.Now()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		c.nodes[0].terminate()
	}()
	closed := 0
	testutil.Eventually(t, "the node to close its connection", func() error {
		for i, conn := range open {
			if conn == nil || conn.Ping(t.Context()).Err() == nil {
				continue
			}
			if after := time.Since(begun); after < drain {
				t.Errorf("a connection was closed after %v, want at least %v", after, drain)
			}
			open[i], closed = nil, closed+1
		}
		if closed == 0 {
			return errors.New("all are open")
		}
		return nil
	})
	<-stopped
	if closed != 1 {
		t.Errorf("%d connections were closed, want that of the node", closed)
	}
}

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
