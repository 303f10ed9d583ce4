package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// Every host has a data server and a Sentinel at these ports.
const (
	dataPort     = "6379"
	sentinelPort = "26379"
	masterName   = "sessions"
)

// sentinelGroup is a product on three hosts that clients find through Sentinel.
type sentinelGroup struct {
	target
	hosts    []host
	password string
	// stableMaster returns the index of the host with the master or leader, or an error unless all three hosts agree on
	// it and are in sync.
	stableMaster func(context.Context) (int, error)
	// failOver starts a planned failover from the first host, as the product's documentation describes it.
	failOver func(context.Context) error
	// restoreMaster moves the leadership to the first host, because any node may win an election. It is nil for Redis.
	restoreMaster func(context.Context) error
}

// awaitMaster waits until the group is stable, with its master on the first host or, after a failover, on another.
func (g *sentinelGroup) awaitMaster(ctx context.Context, failedOver bool) error {
	return await(ctx, g.servers, func(ctx context.Context) error {
		master, err := g.stableMaster(ctx)
		if err == nil && (master != 0) != failedOver {
			err = fmt.Errorf("the master is on host %d", master+1)
			if !failedOver && g.restoreMaster != nil {
				err = errors.Join(err, g.restoreMaster(ctx))
			}
		}
		return err
	})
}

// startRedis starts a master, two replicas and three Sentinels. settings are added to the defaults of Redis.
func (g *sentinelGroup) startRedis(ctx context.Context, settings []string) error {
	program, master := testutil.ToolPath("redis", "bin", "redis-server"), g.hosts[0].ip
	if _, err := os.Stat(program); err != nil {
		return fmt.Errorf("%w (scripts/ci-deps installs it)", err)
	}
	for i, h := range g.hosts {
		common := []string{"--bind", h.ip, "--protected-mode", "no"}
		data := slices.Concat([]string{program}, common, settings)
		if i > 0 {
			data = append(data, "--replicaof", master, dataPort)
		}
		// The default of 30 s would only lengthen the time in which an isolated master accepts writes.
		text := fmt.Sprintf("sentinel monitor %[1]s %[2]s %[3]s 2\nsentinel down-after-milliseconds %[1]s 2000\n"+
			"sentinel failover-timeout %[1]s 4000\n", masterName, master, dataPort)
		file := filepath.Join(h.dir, "sentinel.conf")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return err
		}
		err := errors.Join(h.start(ctx, &g.target, "redis", data...),
			h.start(ctx, &g.target, "sentinel", append([]string{program, file, "--sentinel"}, common...)...))
		if err != nil {
			return err
		}
	}
	g.stableMaster = g.stableRedisMaster
	g.failOver = func(ctx context.Context) error {
		// Not the client's Sentinel: the one that leads a failover is the last to publish +switch-master.
		c := redis.NewSentinelClient(&redis.Options{Addr: g.hosts[1].ip + ":" + sentinelPort})
		defer c.Close()
		return c.Failover(ctx, masterName).Err()
	}
	return g.awaitMaster(ctx, false)
}

func (g *sentinelGroup) stableRedisMaster(ctx context.Context) (int, error) {
	info := func(address, section string) string {
		c := redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, DialerRetries: 1})
		defer c.Close()
		return c.Info(ctx, section).Val()
	}
	master := slices.IndexFunc(g.hosts, func(h host) bool {
		return strings.Count(info(h.ip+":"+dataPort, "replication"), "state=online") == 2
	})
	if master < 0 {
		return 0, errors.New("no master has two replicas")
	}
	want := "status=ok,address=" + g.hosts[master].ip + ":" + dataPort + ",slaves=2,sentinels=3"
	for i, h := range g.hosts {
		if got := info(h.ip+":"+sentinelPort, "sentinel"); !strings.Contains(got, want) {
			return 0, fmt.Errorf("a Sentinel reports %q, want %s", got, want)
		}
		if i != master && !strings.Contains(info(h.ip+":"+dataPort, "replication"), "master_link_status:up") {
			return 0, errors.New("a replica is not in sync")
		}
	}
	return master, nil
}

// startHydrastore starts three nodes with the default settings and those of -set.
func (g *sentinelGroup) startHydrastore(ctx context.Context, l *testbed) error {
	program, err := l.buildHydrastore(ctx, "hydrastore")
	if err != nil {
		return err
	}
	keys, err := l.gossipKey(g.hosts[0].link)
	if err != nil {
		return err
	}
	join := g.hosts[0].ip + ":8701," + g.hosts[1].ip + ":8701," + g.hosts[2].ip + ":8701"
	for i, h := range g.hosts {
		flags := []string{
			program, "server", fmt.Sprint("--node-name=node", i+1), "--node-data-dir=" + filepath.Join(h.dir, "node"),
			"--peer-listen=" + h.ip + ":8701", "--gossip-listen=" + h.ip + ":8702", "--gossip-keys-file=" + keys,
			"--cluster-join=" + join, "--cluster-bootstrap-expect=3", redisFlag + h.ip + ":" + dataPort,
			"--protocols-sentinel-listen=" + h.ip + ":" + sentinelPort, "--protocols-sentinel-master-name=" + masterName,
			unencryptedFlag,
		}
		if err := h.start(ctx, &g.target, "node", append(flags, l.settings...)...); err != nil {
			return err
		}
	}
	socket := filepath.Join(g.hosts[0].dir, "node", "operator.sock")
	operator, err := client.New(client.Config{Socket: socket})
	if err != nil {
		return err
	}
	g.stableMaster = func(ctx context.Context) (int, error) { return g.stableLeader(ctx, operator) }
	g.failOver = func(ctx context.Context) error {
		_, err := operator.TransferLeadership(ctx, "")
		return err
	}
	g.restoreMaster = func(ctx context.Context) error { return ensureLeader(ctx, operator, "node1") }
	if err := g.awaitMaster(ctx, false); err != nil {
		return err
	}
	g.password, err = createApplication(ctx, socket, "shop")
	return err
}

func (g *sentinelGroup) stableLeader(ctx context.Context, operator *client.Client) (int, error) {
	status, err := operator.ClusterStatus(ctx)
	if err != nil {
		return 0, err
	}
	leader := slices.IndexFunc(g.hosts, func(h host) bool {
		return slices.ContainsFunc(status.Members, func(m session.Member) bool {
			return m.ID == status.LeaderID && m.PeerAddress == h.ip+":8701"
		})
	})
	if leader < 0 || status.Failures < 1 {
		return 0, errors.New("the cluster lacks a leader or a voter")
	}
	return leader, nil
}
