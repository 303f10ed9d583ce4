package dev

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// cluster is the set of running nodes.
type cluster struct {
	layouts []layout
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

// startCluster starts all nodes, or none.
func startCluster(ctx context.Context, o Options, dir string) (*cluster, error) {
	c := &cluster{
		layouts:       newLayouts(o.PortBase, dir),
		failed:        make(chan error, nodes),
		policies:      demoUserPolicyNames(o.Base.Policies),
		hasPassphrase: o.Base.Sealing.Password != "",
		localSessions: o.Base.SessionsAtNode,
		redis:         o.Base.Protocols.RedisListen != "",
	}
	if err := c.start(ctx, o); err != nil {
		return nil, addPortInUseHint(o.PortBase, errors.Join(err, c.stop()))
	}
	return c, nil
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
	if o.PortBase == 0 {
		if err := c.bindPeerPorts(ctx); err != nil {
			return err
		}
	}
	c.audit = c.nodeConfig(o.Base, 0).Audit.File
	for i := range c.layouts {
		s, err := server.Start(ctx, server.Options{
			Config: c.nodeConfig(o.Base, i), AdminPassword: o.AdminPassword, Version: o.Version,
			Logger: o.Logger, DroppedLogLines: o.DroppedLogLines,
			Fatal: func(err error) { c.failed <- fmt.Errorf("%s failed: %w", c.layouts[i].name, err) },
		})
		if err != nil {
			return fmt.Errorf("start %s: %w", c.layouts[i].name, err)
		}
		c.servers = append(c.servers, s)
		c.layouts[i].api = s.Address()
		c.layouts[i].sentinel = s.SentinelAddress()
	}
	return nil
}

// bindPeerPorts binds a free peer port for each node, because the nodes need each other's addresses to start. Each node
// picks its other ports when it binds them.
func (c *cluster) bindPeerPorts(ctx context.Context) error {
	var settings net.ListenConfig
	for i := range c.layouts {
		l, err := settings.Listen(ctx, "tcp", freePort)
		if err != nil {
			return fmt.Errorf("open the peer port of %s: %w", c.layouts[i].name, err)
		}
		c.layouts[i].peerListener = l
		c.layouts[i].peer = l.Addr().String()
	}
	return nil
}

// demoUserPolicyNames returns the demo user's policies, the default first, up to the per-user limit.
func demoUserPolicyNames(policies []session.Policy) []string {
	names := []string{session.DefaultPolicyName}
	for _, p := range policies {
		if p.Name != session.DefaultPolicyName && len(names) < contract.MaxPoliciesPerUser {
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
	base.API.Listen, base.Cluster.APIAddress = p.api, "" // nodes advertise the addresses that they have bound
	base.Socket = filepath.Join(p.dir, "operator.sock")
	if base.Protocols.RedisListen != "" {
		base.Protocols.RedisListen, base.Protocols.RedisAdvertise = p.redis, ""
	}
	if base.Protocols.SentinelListen != "" {
		base.Protocols.SentinelListen, base.Cluster.SentinelAddress = p.sentinel, ""
	}
	if base.MemoryBytes == 0 { // the nodes share one process
		base.MemoryBytes = base.MemoryLimit() / nodes
	}
	base.API.TLSCertFile, base.API.TLSKeyFile = "", ""
	base.API.ProxyProtocol = false // this program connects directly
	base.API.DrainDelay = 0        // there is no load balancer
	base.Cluster.PeerListen = p.peer
	base.Cluster.PeerAdvertise = p.peer
	base.Cluster.PeerListener = p.peerListener
	base.Cluster.TLS = nil
	base.Cluster.GossipListen, base.Cluster.GossipAdvertise = p.gossip, ""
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
	for _, unstarted := range c.layouts[len(c.servers):] {
		if unstarted.peerListener != nil {
			unstarted.peerListener.Close()
		}
	}
	return errors.Join(errs...)
}
