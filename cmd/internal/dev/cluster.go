package dev

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/session"
)

// cluster is the set of running nodes.
type cluster struct {
	layouts []nodeAddressesAndDir
	servers []*server.Server
	failed  chan error // buffered for one failure per node
	// policies are the demo user's policies: all configured ones, so that every protocol accepts the user.
	policies      []string
	hasPassphrase bool // attributes can be sealed
	// localSessions: only the node that made a session serves it (storage.shared_sessions: false).
	localSessions bool
	redis         bool   // the nodes serve the Redis protocol
	audit         string // the first node's audit log
}

// nodeAddressesAndDir holds a node's addresses and data directory.
type nodeAddressesAndDir struct {
	name              string
	api, peer, gossip string // host:port
	redis             string // host:port of the Redis protocol
	sentinel          string // host:port of Sentinel discovery
	dir               string
}

func (p nodeAddressesAndDir) url() string { return "http://" + p.api }

// startCluster starts all nodes, or none. With free ports, it retries if another program takes one first.
func startCluster(ctx context.Context, o Options, dir string) (*cluster, error) {
	const attempts = 5
	for i := 1; ; i++ {
		layouts, err := assignNodePortsAndDirs(ctx, o.PortBase, dir)
		if err != nil {
			return nil, err
		}
		c := &cluster{
			layouts:       layouts,
			failed:        make(chan error, nodes),
			policies:      demoUserPolicyNames(o.Base.Policies),
			hasPassphrase: o.Base.Sealing.Password != "",
			localSessions: o.Base.SessionsAtNode,
			redis:         o.Base.Protocols.RedisListen != "",
		}
		err = c.start(ctx, o)
		if err == nil {
			return c, nil
		}
		err = errors.Join(err, c.stop())
		if o.PortBase != 0 || i == attempts || !errors.Is(err, syscall.EADDRINUSE) {
			return nil, addPortInUseHint(o.PortBase, err)
		}
	}
}

func addPortInUseHint(basePort int, err error) error {
	if basePort != 0 && errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf(
			"%w\nIs another dev cluster running? Use --port-base 9700 for other ports, or --port-base 0 for free ones",
			err,
		)
	}
	return err
}

func (c *cluster) start(ctx context.Context, o Options) error {
	c.audit = c.nodeConfig(o.Base, 0).Audit.File
	for i := range c.layouts {
		s, err := server.Start(ctx, server.Options{
			Config: c.nodeConfig(o.Base, i), AdminPassword: o.AdminPassword, Version: o.Version, Logger: o.Logger,
			Fatal: func(err error) { c.failed <- fmt.Errorf("%s failed: %w", c.layouts[i].name, err) },
		})
		if err != nil {
			return fmt.Errorf("start %s: %w", c.layouts[i].name, err)
		}
		c.servers = append(c.servers, s)
	}
	return nil
}

// demoUserPolicyNames returns the demo user's policies, the default first, up to the per-user limit.
func demoUserPolicyNames(policies []session.Policy) []string {
	names := []string{session.DefaultPolicyName}
	for _, p := range policies {
		if p.Name != session.DefaultPolicyName && len(names) < session.MaxPoliciesPerUser {
			names = append(names, p.Name)
		}
	}
	return names
}

// nodeConfig returns the user's configuration with the addresses and directory of node i.
func (c *cluster) nodeConfig(base config.Config, nodeIndex int) config.Config {
	p := c.layouts[nodeIndex]
	base.Cluster.Name = p.name
	base.Cluster.Dir = p.dir
	base.LocalPath = ""
	base.API.Listen, base.Cluster.APIAddress = p.api, p.api
	base.Socket = filepath.Join(p.dir, "operator.sock")
	if base.Protocols.RedisListen != "" {
		base.Protocols.RedisListen, base.Protocols.RedisAdvertise = p.redis, p.redis
	}
	if base.Protocols.SentinelListen != "" {
		base.Protocols.SentinelListen, base.Cluster.SentinelAddress = p.sentinel, p.sentinel
	}
	if base.MemoryBytes == 0 { // the nodes share one process
		base.MemoryBytes = base.MemoryLimit() / nodes
	}
	base.API.TLSCertFile, base.API.TLSKeyFile = "", ""
	base.API.ProxyProtocol = false // this program connects directly
	base.API.DrainDelay = 0        // there is no load balancer
	base.Cluster.PeerListen = p.peer
	base.Cluster.PeerAdvertise = p.peer
	base.Cluster.TLS = nil
	base.Cluster.GossipListen, base.Cluster.GossipAdvertise = p.gossip, p.gossip
	switch {
	case base.Audit.File == "":
		base.Audit.File = filepath.Join(p.dir, "audit.log")
	case base.Audit.WritesToFile():
		base.Audit.File += "." + p.name
	case base.Audit.File != "":
		base.Audit.Nodes = "leader" // the nodes share one standard output
	}
	base.Cluster.BootstrapExpect = nodes
	base.Cluster.Join = nil
	for _, other := range c.layouts {
		base.Cluster.Join = append(base.Cluster.Join, other.peer)
	}
	return base
}

// waitReady blocks until every node serves linearizable requests, and returns the leader's name.
func (c *cluster) waitReady(ctx context.Context) (leader string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, readyTimeout, errors.New("the nodes did not become ready in time"))
	defer cancel()
	every := time.NewTicker(20 * time.Millisecond)
	defer every.Stop()
	for {
		notReady := c.checkReady()
		if notReady == nil {
			return c.leaderName(ctx)
		}
		select {
		case <-every.C:
		case err := <-c.failed:
			return "", err
		case <-ctx.Done():
			return "", fmt.Errorf("%w: %w", context.Cause(ctx), notReady)
		}
	}
}

func (c *cluster) checkReady() error {
	for i, s := range c.servers {
		if err := s.Ready(); err != nil {
			return fmt.Errorf("%s: %w", c.layouts[i].name, err)
		}
	}
	return nil
}

// leaderName queries the first node's operator socket for the leader's name.
func (c *cluster) leaderName(ctx context.Context) (string, error) {
	status, err := c.operatorClient().do(ctx, "GET", "/v1/cluster", "", nil)
	if err != nil {
		return "", err
	}
	for _, member := range status.Members {
		if member.ID == status.LeaderID {
			return member.Name, nil
		}
	}
	return "unknown", nil
}

// stop stops all nodes concurrently, because no node remains to take over leadership.
func (c *cluster) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	errs := make([]error, len(c.servers))
	var wait sync.WaitGroup
	for i, s := range c.servers {
		wait.Go(func() {
			if err := s.Shutdown(ctx); err != nil {
				errs[i] = fmt.Errorf("stop %s: %w", c.layouts[i].name, err)
			}
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// assignNodePortsAndDirs assigns ports: base, base+10 and base+20 for the APIs, +1 for peers, +2 for gossip, +3 for
// the Redis protocol and +4 for Sentinel discovery.
func assignNodePortsAndDirs(ctx context.Context, basePort int, dir string) ([]nodeAddressesAndDir, error) {
	const each = 5
	layouts := make([]nodeAddressesAndDir, nodes)
	var free []int // allocated together, so none repeats
	if basePort == 0 {
		var err error
		if free, err = freePorts(ctx, each*nodes); err != nil {
			return nil, err
		}
	}
	for i := range layouts {
		first := basePort + 10*i
		ports := []int{first, first + 1, first + 2, first + 3, first + 4}
		if basePort == 0 {
			ports = free[each*i : each*(i+1)]
		}
		name := "node" + strconv.Itoa(i+1)
		layouts[i] = nodeAddressesAndDir{
			name:     name,
			api:      loopbackAddress(ports[0]),
			peer:     loopbackAddress(ports[1]),
			gossip:   loopbackAddress(ports[2]),
			redis:    loopbackAddress(ports[3]),
			sentinel: loopbackAddress(ports[4]),
			dir:      filepath.Join(dir, name),
		}
	}
	return layouts, nil
}

func loopbackAddress(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Free ports are chosen below the kernel's ephemeral range: a node listens for gossip only once its cluster is ready,
// and an outgoing connection could take the port in the meantime.
const (
	firstFreePort = 12_000
	lastFreePort  = 31_999
)

// freePorts finds ports that are free for TCP and UDP. If one is taken before it is used, start retries.
func freePorts(ctx context.Context, n int) ([]int, error) {
	var settings net.ListenConfig
	var open []interface{ Close() error }
	defer func() {
		for _, l := range open {
			l.Close()
		}
	}()
	var ports []int
	for tries := 0; len(ports) < n; tries++ {
		port := firstFreePort + rand.IntN(lastFreePort-firstFreePort+1)
		l, err := settings.Listen(ctx, "tcp", loopbackAddress(port))
		if err != nil && tries < 1000 {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		open = append(open, l)
		u, err := settings.ListenPacket(ctx, "udp", loopbackAddress(port))
		if err != nil && tries < 1000 {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("find a port that is free for UDP: %w", err)
		}
		open = append(open, u)
		ports = append(ports, port)
	}
	return ports, nil
}
