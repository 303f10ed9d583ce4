//go:build integration

package redistest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

const slots = 16384

// The values of cluster-node-timeout, in milliseconds. Redis 7.0 abandons a CLUSTER MEET after that time and never
// repeats it, so a stall on a busy machine would leave a new cluster incomplete for good.
const (
	initialNodeTimeout  = "60000" // beyond waitTimeout
	failoverNodeTimeout = "3000"
)

// Cluster is a Redis Cluster.
type Cluster struct {
	Masters  []*Server
	Replicas []*Server // one per master in the same order, or none
}

// StartReplicated is StartCluster with one replica per master. A test that needs a failover calls EnableFastFailover.
func StartReplicated(ctx context.Context, dir string, n int) (*Cluster, error) {
	c, err := StartCluster(ctx, dir, n)
	if err != nil {
		return nil, err
	}
	if err := c.replicate(ctx, dir); err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

// StartCluster runs n masters that share the slots. User has the permissions that Hydrastore needs, and the default
// user has all. Call Stop at the end.
func StartCluster(ctx context.Context, dir string, n int) (*Cluster, error) {
	c := &Cluster{}
	for i := range n {
		s, err := startMember(ctx, filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			c.Stop()
			return nil, err
		}
		c.Masters = append(c.Masters, s)
	}
	if err := c.assignSlots(ctx); err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

func startMember(ctx context.Context, dir string) (*Server, error) {
	bus, err := reservePort()
	if err != nil {
		return nil, err
	}
	return start(ctx, instance{dir: dir}, func(port string) []string {
		return append(listen("", port),
			"save \"\"", "appendonly yes", "appendfsync always", "cluster-enabled yes", "cluster-port "+bus,
			"cluster-node-timeout "+initialNodeTimeout, "cluster-replica-validity-factor 0",
			userLine(redis.Permissions+" "+redis.ClusterPermissions+" "+redis.WaitPermissions),
		)
	})
}

// assignSlots distributes the slots and waits until all members agree.
func (c *Cluster) assignSlots(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	first := c.Masters[0]
	for i, s := range c.Masters {
		r := goredis.NewClient(&goredis.Options{Addr: s.Address()})
		defer r.Close()
		from, to := i*slots/len(c.Masters), (i+1)*slots/len(c.Masters)-1
		if err := r.ClusterAddSlotsRange(ctx, from, to).Err(); err != nil {
			return fmt.Errorf("assign slots: %w", err)
		}
		if s == first {
			continue
		}
		if err := s.meet(ctx, first); err != nil {
			return err
		}
	}
	return c.Await(ctx)
}

// meet introduces a member to another one, and so to all.
func (s *Server) meet(ctx context.Context, other *Server) error {
	r, to := goredis.NewClient(s.options()), goredis.NewClient(other.options())
	defer r.Close()
	defer to.Close()
	bus, err := r.ConfigGet(ctx, "cluster-port").Result()
	if err != nil {
		return fmt.Errorf("find the bus: %w", err)
	}
	if err := to.Do(ctx, "cluster", "meet", "127.0.0.1", s.port, bus["cluster-port"]).Err(); err != nil {
		return fmt.Errorf("meet: %w", err)
	}
	return nil
}

// replicate gives each master a replica.
func (c *Cluster) replicate(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for i, master := range c.Masters {
		s, err := startMember(ctx, filepath.Join(dir, "replica"+strconv.Itoa(i)))
		if err != nil {
			return err
		}
		c.Replicas = append(c.Replicas, s)
		if err := s.meet(ctx, c.Masters[0]); err != nil {
			return err
		}
		r, of := goredis.NewClient(s.options()), goredis.NewClient(master.options())
		defer r.Close()
		defer of.Close()
		id, err := of.Do(ctx, "cluster", "myid").Text()
		if err != nil {
			return fmt.Errorf("get a master's id: %w", err)
		}
		// Retry until the replica knows the master.
		if err := eventually(ctx, func() bool { return r.ClusterReplicate(ctx, id).Err() == nil }); err != nil {
			return fmt.Errorf("replicate: %w", err)
		}
	}
	return c.Await(ctx)
}

// EnableFastFailover has a replica promoted once its master has been down for a few seconds. The setting survives
// Server.Resume.
func (c *Cluster) EnableFastFailover(ctx context.Context) error {
	const setting = "cluster-node-timeout"
	for _, s := range c.members() {
		r := goredis.NewClient(s.options())
		defer r.Close()
		if err := r.ConfigSet(ctx, setting, failoverNodeTimeout).Err(); err != nil {
			return fmt.Errorf("set the node timeout: %w", err)
		}
		if err := s.Rewrite(setting+" "+initialNodeTimeout, setting+" "+failoverNodeTimeout); err != nil {
			return fmt.Errorf("store the node timeout: %w", err)
		}
	}
	return c.Await(ctx)
}

// Await waits until all members report cluster_state:ok and know each other's roles, and all replicas are in sync. Its
// error says what was still missing.
func (c *Cluster) Await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	var missing error
	err := eventually(ctx, func() bool {
		err := c.checkSettled(ctx)
		if ctx.Err() == nil {
			missing = err
		}
		return err == nil
	})
	if err != nil {
		return fmt.Errorf("wait for the cluster: %w", errors.Join(err, missing))
	}
	return nil
}

func (c *Cluster) checkSettled(ctx context.Context) error {
	masters := 0
	for _, s := range c.members() {
		if err := c.checkView(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s.Address(), err)
		}
		switch {
		case s.HasInfoLine(ctx, "role:master"):
			masters++
		case !s.HasInfoLine(ctx, "master_link_status:up"):
			return fmt.Errorf("%s is not in sync with its master", s.Address())
		}
	}
	if masters != len(c.Masters) {
		return fmt.Errorf("%d members are masters, want %d", masters, len(c.Masters))
	}
	return nil
}

// checkView checks what one member knows about the cluster.
func (c *Cluster) checkView(ctx context.Context, s *Server) error {
	r := goredis.NewClient(s.options())
	defer r.Close()
	info, err := r.ClusterInfo(ctx).Result()
	if err != nil {
		return err
	}
	nodes, err := r.ClusterNodes(ctx).Result()
	switch {
	case err != nil:
		return err
	case !strings.Contains(info, "cluster_state:ok"):
		return fmt.Errorf("the cluster is down:\n%s", nodes)
	case strings.Count(nodes, "master ") != len(c.Masters), strings.Count(nodes, "slave ") != len(c.Replicas):
		return fmt.Errorf("want %d healthy masters and %d replicas:\n%s", len(c.Masters), len(c.Replicas), nodes)
	}
	return nil
}

func (c *Cluster) members() []*Server { return slices.Concat(c.Masters, c.Replicas) }

// Addresses returns the addresses of all members.
func (c *Cluster) Addresses() []string {
	var all []string
	for _, s := range c.members() {
		all = append(all, s.Address())
	}
	return all
}

// Stop kills all members.
func (c *Cluster) Stop() {
	for _, s := range c.members() {
		s.Stop()
	}
}

func eventually(ctx context.Context, condition func() bool) error {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for !condition() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
	return nil
}
