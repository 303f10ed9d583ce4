//go:build integration

package redistest

import (
	"context"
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

// NodeTimeout is the cluster-node-timeout of a Cluster.
const NodeTimeout = 3 * time.Second

// Cluster is a Redis Cluster.
type Cluster struct {
	Masters  []*Server
	Replicas []*Server // one per master in the same order, or none
}

// StartReplicated is StartCluster with one replica per master, which is promoted when the master has been down for a
// few seconds.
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
			"cluster-node-timeout "+strconv.FormatInt(NodeTimeout.Milliseconds(), 10), "cluster-replica-validity-factor 0",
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

// Await waits until all members report cluster_state:ok and all replicas are in sync.
func (c *Cluster) Await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for _, s := range c.members() {
		r := goredis.NewClient(s.options())
		defer r.Close()
		err := eventually(ctx, func() bool {
			info, err := r.ClusterInfo(ctx).Result()
			if err != nil || !strings.Contains(info, "cluster_state:ok") {
				return false
			}
			if !strings.Contains(info, "cluster_known_nodes:"+strconv.Itoa(len(c.members()))) {
				return false
			}
			return s.HasInfoLine(ctx, "role:master") || s.HasInfoLine(ctx, "master_link_status:up")
		})
		if err != nil {
			return fmt.Errorf("wait for the cluster: %w", err)
		}
	}
	return eventually(ctx, func() bool { // all members know each other's roles
		masters := 0
		for _, s := range c.members() {
			if s.HasInfoLine(ctx, "role:master") {
				masters++
			}
			r := goredis.NewClient(s.options())
			defer r.Close()
			nodes, err := r.ClusterNodes(ctx).Result()
			if err != nil || strings.Count(nodes, "slave ") != len(c.Replicas) || strings.Contains(nodes, "fail") {
				return false
			}
		}
		return masters == len(c.Masters)
	})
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
