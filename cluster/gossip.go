package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
	"google.golang.org/protobuf/proto"
)

const (
	// gossipStartTimeout limits the resolution of gossip addresses.
	gossipStartTimeout = 5 * time.Second
	// gossipInterval is how often the gossip member list is polled when there are no events.
	gossipInterval = time.Second
	// rejoinInterval is the pause between attempts to reach members by gossip.
	rejoinInterval = 2 * time.Second
	// rejoinTimeout bounds one attempt.
	rejoinTimeout = 10 * time.Second
)

// startGossipWhenResolved starts gossip. If a gossip address does not resolve yet, it retries in the background,
// because a scheduler may publish a node's name after starting it, and Raft works without gossip.
func (c *Cluster) startGossipWhenResolved() error {
	var unresolved *net.DNSError
	if err := c.startGossip(); !errors.As(err, &unresolved) {
		return err
	}
	c.log.Warn("gossip waits for this node's name to resolve; check gossip.advertise and peer.advertise if this persists",
		"cause", describeConnError(unresolved))
	c.goBackground(func(ctx context.Context) {
		for {
			select {
			case <-time.After(gossipInterval):
			case <-c.removed:
				return
			case <-ctx.Done():
				return
			}
			switch err := c.startGossip(); {
			case err == nil:
				c.log.Info("this node's name resolves, and gossip has started")
				return
			case !errors.As(err, &unresolved) && ctx.Err() == nil:
				c.failFatally(err)
				return
			}
		}
	})
	return nil
}

// startGossip starts gossip, labeled with the cluster id, and its background loops. Gossip only reports which nodes
// seem alive, and their peer addresses; it does not decide membership.
func (c *Cluster) startGossip() error {
	id := c.identity.get()
	meta, err := proto.Marshal(
		&clusterpb.Member{Id: id.NodeID, PeerAddress: c.PeerAddress(), Incarnation: id.Incarnation, RunId: c.runID},
	)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, gossipStartTimeout)
	defer cancel()
	pool, err := gossip.Start(ctx, gossip.Config{
		Name: id.NodeID, BindAddr: c.cfg.GossipListen, AdvertiseAddr: c.cfg.GossipAdvertise,
		Label: id.ClusterID, Keyring: c.cfg.GossipKeys, Meta: meta, Profile: c.gossipProfile(), Logger: c.log,
		LookupIP: c.cfg.Faults.LookupIP,
	})
	if err != nil {
		return fmt.Errorf("start gossip: %w", err)
	}
	c.gossip.Store(pool)
	if c.ctx.Err() != nil { // Shutdown may have missed the pool
		return errors.Join(ErrClosed, pool.Shutdown())
	}
	c.goBackground(c.watchGossip)
	c.goBackground(c.rejoinGossip)
	return nil
}

func (c *Cluster) gossipProfile() gossip.TimingProfile {
	host, _, _ := net.SplitHostPort(c.cfg.GossipListen)
	if ip := net.ParseIP(host); ip != nil && ip.IsLoopback() {
		return gossip.Loopback
	}
	return gossip.LAN
}

// gossipAddress returns this node's gossip address, or "" while gossip is not running.
func (c *Cluster) gossipAddress() string {
	if pool := c.gossip.Load(); pool != nil {
		return pool.Addr()
	}
	return ""
}

// GossipStats returns gossip statistics, which are zero before bootstrap.
func (c *Cluster) GossipStats() gossip.Stats {
	if pool := c.gossip.Load(); pool != nil {
		return pool.Stats()
	}
	return gossip.Stats{}
}

// watchGossip copies the nodes' liveness and announced member records from gossip into c.peers.
func (c *Cluster) watchGossip(ctx context.Context) {
	pool := c.gossip.Load()
	tick := time.NewTicker(gossipInterval)
	defer tick.Stop()
	for {
		alive := map[string]bool{}
		for _, m := range pool.Members() {
			var claim clusterpb.Member
			if m.State != gossip.Alive || proto.Unmarshal(m.Meta, &claim) != nil || claim.GetId() != m.Name {
				continue
			}
			alive[m.Name] = true
			c.verifyAnnouncementAsync(&claim)
		}
		c.peers.setGossipAlive(alive)
		select {
		case <-pool.Events():
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// rejoinGossip contacts the members that gossip does not report alive: at start, and after a partition in which both
// sides declared each other dead.
func (c *Cluster) rejoinGossip(ctx context.Context) {
	pool := c.gossip.Load()
	pause := gossipInterval / 10
	for {
		var missing []string
		for _, m := range c.table.all() {
			if addr := m.GetGossipAddress(); addr != "" && m.GetId() != c.NodeID() && !c.peers.isGossipAlive(m.GetId()) {
				missing = append(missing, addr)
			}
		}
		if len(missing) > 0 {
			joining, cancel := context.WithTimeout(ctx, rejoinTimeout)
			if _, err := pool.Join(joining, missing); err != nil {
				c.log.Debug("cannot reach members by gossip", "addresses", missing, "error", err)
				pause = rejoinInterval
			}
			cancel()
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		pause = min(2*pause, rejoinInterval)
	}
}

// leaveGossip broadcasts a leave message and stops gossip.
func (c *Cluster) leaveGossip(ctx context.Context) error {
	pool := c.gossip.Load()
	if pool == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if ctx.Err() == nil {
		if err := pool.Leave(ctx); err != nil && !errors.Is(err, gossip.ErrShutdown) {
			c.log.Debug("cannot broadcast the gossip leave message", "error", err)
		}
	}
	return pool.Shutdown()
}
