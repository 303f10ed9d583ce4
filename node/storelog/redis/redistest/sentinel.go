//go:build integration

package redistest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// MasterName is the master's name at the Sentinels.
const MasterName = "sessions"

const sentinels = 3

// SentinelGroup is a master with replicas and the Sentinels that monitor it.
type SentinelGroup struct {
	Master    *Server // the initial master
	Replicas  []*Server
	Sentinels []*Server
}

// SentinelOptions configures a SentinelGroup. The zero value has one replica.
type SentinelOptions struct {
	TLS      bool // all servers accept only TLS
	Replicas int  // 0 = 1
}

// StartSentinelGroup runs a SentinelGroup. User has the permissions that Hydrastore needs, and the default user has
// all. Call Stop at the end.
func StartSentinelGroup(ctx context.Context, dir string, o SentinelOptions) (*SentinelGroup, error) {
	g := &SentinelGroup{}
	err := g.start(ctx, dir, o)
	if err != nil {
		g.Stop()
		return nil, err
	}
	return g, nil
}

func (g *SentinelGroup) start(ctx context.Context, dir string, with SentinelOptions) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	o := Options{
		AppendOnly: true,
		TLS:        with.TLS,
		Lines:      []string{userLine(redis.Permissions + " " + redis.WaitPermissions)},
	}
	var err error
	if g.Master, err = Start(ctx, filepath.Join(dir, "master"), o); err != nil {
		return err
	}
	o.Master = g.Master
	for i := range cmp.Or(with.Replicas, 1) {
		s, err := Start(ctx, filepath.Join(dir, "replica"+strconv.Itoa(i)), o)
		if err != nil {
			return err
		}
		g.Replicas = append(g.Replicas, s)
	}
	for i := range sentinels {
		s, err := g.startSentinel(ctx, filepath.Join(dir, "sentinel"+strconv.Itoa(i)))
		if err != nil {
			return err
		}
		g.Sentinels = append(g.Sentinels, s)
	}
	return g.Await(ctx)
}

func (g *SentinelGroup) startSentinel(ctx context.Context, dir string) (*Server, error) {
	certDir := g.Master.certDir
	return start(ctx, instance{dir: dir, certDir: certDir, mode: "--sentinel"}, func(port string) []string {
		return append(listen(certDir, port),
			fmt.Sprintf("sentinel monitor %s 127.0.0.1 %s 2", MasterName, g.Master.port),
			// A busy disk can stall a server for a second.
			"sentinel down-after-milliseconds "+MasterName+" 2000",
			"sentinel failover-timeout "+MasterName+" 4000",
		)
	})
}

// Await waits until a failover is possible: every Sentinel knows the others and one master, whose replicas are in sync.
func (g *SentinelGroup) Await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for _, s := range g.Sentinels {
		r := goredis.NewSentinelClient(s.options())
		defer r.Close()
		err := eventually(ctx, func() bool {
			m, err := r.Master(ctx, MasterName).Result()
			return err == nil && m["num-slaves"] == strconv.Itoa(len(g.Replicas)) &&
				m["num-other-sentinels"] == strconv.Itoa(sentinels-1) &&
				m["flags"] == "master"
		})
		if err != nil {
			return fmt.Errorf("wait for the Sentinels: %w", err)
		}
	}
	return eventually(ctx, func() bool {
		master, replicas := g.Roles(ctx)
		for _, s := range replicas {
			if !s.HasInfoLine(ctx, "role:slave") || !s.HasInfoLine(ctx, "master_link_status:up") ||
				!s.HasInfoLine(ctx, "master_port:"+master.port) {
				return false
			}
		}
		return master != nil
	})
}

// Roles returns the master and replicas according to the Sentinels, or nil, nil until they and the master agree.
func (g *SentinelGroup) Roles(ctx context.Context) (master *Server, replicas []*Server) {
	port := ""
	for _, s := range g.Sentinels {
		r := goredis.NewSentinelClient(s.options())
		defer r.Close()
		address, err := r.GetMasterAddrByName(ctx, MasterName).Result()
		if err != nil || len(address) != 2 || net.ParseIP(address[0]) == nil {
			return nil, nil
		}
		if port != "" && address[1] != port { // the Sentinels disagree
			return nil, nil
		}
		port = address[1]
	}
	for _, s := range append([]*Server{g.Master}, g.Replicas...) {
		if s.port == port {
			master = s
		} else {
			replicas = append(replicas, s)
		}
	}
	if master == nil || !master.HasInfoLine(ctx, "role:master") {
		return nil, nil
	}
	return master, replicas
}

// HasInfoLine reports whether the server's INFO replication has a line.
func (s *Server) HasInfoLine(ctx context.Context, line string) bool {
	r := goredis.NewClient(s.options())
	defer r.Close()
	info, err := r.Info(ctx, "replication").Result()
	return err == nil && strings.Contains(info, line+"\r\n")
}

// Keys returns the server's key count, or 0 after an error.
func (s *Server) Keys(ctx context.Context) int64 {
	r := goredis.NewClient(s.options())
	defer r.Close()
	return r.DBSize(ctx).Val()
}

// Addresses returns the addresses of the Sentinels.
func (g *SentinelGroup) Addresses() []string {
	var all []string
	for _, s := range g.Sentinels {
		all = append(all, s.Address())
	}
	return all
}

// Stop kills all servers.
func (g *SentinelGroup) Stop() {
	for _, s := range slices.Concat(g.Replicas, []*Server{g.Master}, g.Sentinels) {
		if s != nil {
			s.Stop()
		}
	}
}

// Monitor makes all Sentinels monitor another master under the same name.
func (g *SentinelGroup) Monitor(ctx context.Context, master *Server) error {
	for _, s := range g.Sentinels {
		r := goredis.NewSentinelClient(s.options())
		defer r.Close()
		if err := r.Remove(ctx, MasterName).Err(); err != nil {
			return fmt.Errorf("remove the master: %w", err)
		}
		if err := r.Monitor(ctx, MasterName, "127.0.0.1", master.port, "2").Err(); err != nil {
			return fmt.Errorf("monitor another master: %w", err)
		}
	}
	return nil
}
