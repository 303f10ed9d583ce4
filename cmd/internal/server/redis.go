package server

import (
	"cmp"
	"context"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// listenRedis opens the Redis protocol listener, or returns nil if it is disabled.
func (s *Server) listenRedis(ctx context.Context, o Options) (net.Listener, error) {
	if o.Config.Protocols.RedisListen == "" {
		return nil, nil
	}
	l, err := listen(ctx, "protocols.redis.listen", o.Config.Protocols.RedisListen)
	if err != nil {
		return nil, err
	}
	s.redisAddress = l.Addr().String()
	return l, nil
}

// createRedisServers creates the Redis protocol server and, if it is enabled, its Sentinel. They share the API's TLS,
// proxy and connection settings.
func (s *Server) createRedisServers(o Options, maxConnections int, registry *prometheus.Registry) (err error) {
	c := redis.DefaultConfig()
	c.TLSCertFile, c.TLSKeyFile = o.Config.API.TLSCertFile, o.Config.API.TLSKeyFile
	c.TrustedProxies = o.Config.API.TrustedProxies
	c.MaxConnections = maxConnections
	c.MaxConnectionsPerNetwork = o.Config.API.MaxConnectionsPerNetwork
	c.DrainDelay = o.Config.API.DrainDelay
	c.RequestTimeout = o.Config.RequestTimeout * 4 / 5 // 4 s by default: client libraries time out after 5 s
	c.Logger = o.Logger.With("node", s.node.NodeID())
	c.Registerer = registry
	c.HeapGapBytes = s.node.CriticalHeapGapBytes
	c.SocketBudget = s.sockets
	c.MemoryBudget = s.conns.redis
	c.Subnets = fairqueue.NewAuthenticatedSubnets()
	s.memory.applyRedisLimits(&c)
	if s.redis, err = redis.New(c, s.node); err != nil || o.Config.Protocols.SentinelListen == "" {
		return err
	}
	s.sentinel, err = sentinel.New(s.sentinelConfig(o.Config, c), s.node)
	return err
}

func (s *Server) sentinelConfig(settings config.Config, r redis.Config) sentinel.Config {
	p, c := settings.Protocols, sentinel.DefaultConfig()
	c.MasterName, c.RedisAddress = p.SentinelMasterName, cmp.Or(p.RedisAdvertise, s.redisAddress)
	c.TLSCertFile = r.TLSCertFile
	c.TLSKeyFile = r.TLSKeyFile
	c.Logger = r.Logger
	c.Registerer = r.Registerer
	c.Connections.Total = min(p.SentinelMaxConnections, r.MaxConnections)
	c.Connections.PerSubnet = r.MaxConnectionsPerNetwork
	c.Connections.Buffers = r.SocketBudget
	c.Connections.Memory = r.MemoryBudget
	c.Connections.Authenticated = r.Subnets // client libraries send no key to a Sentinel by default
	// 3 s by default: longer than an election, and short enough that a connection closes with its first timeout error.
	c.MaxStaleness = settings.RequestTimeout * 3 / 5
	c.CloseRedisConnections = s.redis.CloseConnections
	return c
}

// setAdvertisedRedisAddress gives the API the Redis address, from which it builds application URLs.
func (s *Server) setAdvertisedRedisAddress(o Options, c *api.Config) {
	address, err := net.ResolveTCPAddr("tcp", s.redisAddress)
	if s.redisAddress == "" || err != nil {
		return
	}
	c.RedisPort, c.RedisTLS = address.Port, o.Config.API.TLSCertFile != ""
	c.OperatorHost, _, _ = net.SplitHostPort(o.Config.Cluster.APIAddress)
}
