package server

import (
	"context"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/redis"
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

// newRedisServer creates the Redis protocol server. It shares the API's TLS, proxy and connection settings.
func (s *Server) newRedisServer(o Options, registry *prometheus.Registry) (*redis.Server, error) {
	c := redis.DefaultConfig()
	c.TLSCertFile, c.TLSKeyFile = o.Config.API.TLSCertFile, o.Config.API.TLSKeyFile
	c.TrustedProxies = o.Config.API.TrustedProxies
	c.MaxConnections = s.maxConnections(o.Config)
	c.MaxConnectionsPerNetwork = o.Config.API.MaxConnectionsPerNetwork
	c.DrainDelay = o.Config.API.DrainDelay
	c.RequestTimeout = o.Config.RequestTimeout
	c.Logger = o.Logger.With("node", s.node.NodeID())
	c.Registerer = registry
	s.memory.applyRedisLimits(&c)
	return redis.New(c, s.node)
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
