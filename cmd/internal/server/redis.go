package server

import (
	"context"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/redis"
)

// listenRedis opens the listener of the Redis protocol; nil where that is off.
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

// newRedis makes the server of the Redis protocol. What the API is told of its surroundings is true for it, too.
func (s *Server) newRedis(o Options, registry *prometheus.Registry) (*redis.Server, error) {
	c := redis.DefaultConfig()
	c.TLSCertFile, c.TLSKeyFile = o.Config.API.TLSCertFile, o.Config.API.TLSKeyFile
	c.TrustedProxies = o.Config.API.TrustedProxies
	c.MaxConnections = s.maxConnections(o.Config)
	c.MaxConnectionsPerNetwork = o.Config.API.MaxConnectionsPerNetwork
	c.DrainDelay = o.Config.API.DrainDelay
	c.RequestTimeout = o.Config.RequestTimeout
	c.Logger = o.Logger.With("node", s.node.NodeID())
	c.Registerer = registry
	s.memory.limitRedis(&c)
	return redis.New(c, s.node)
}

// tellRedis lets the API say where applications find the Redis protocol.
func (s *Server) tellRedis(o Options, c *api.Config) {
	address, err := net.ResolveTCPAddr("tcp", s.redisAddress)
	if s.redisAddress == "" || err != nil {
		return
	}
	c.RedisPort, c.RedisTLS = address.Port, o.Config.API.TLSCertFile != ""
	c.OperatorHost, _, _ = net.SplitHostPort(o.Config.Cluster.APIAddress)
}
