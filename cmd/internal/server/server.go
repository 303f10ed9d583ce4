package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/requestlog"
	"github.com/hydrastore/hydrastore/node"
)

// Options of Start.
type Options struct {
	Config        config.Config
	AdminPassword string // of the first admin, created when the cluster has none; "" = none is created
	Version       string // shown to operators
	Logger        *slog.Logger
	// Fatal is called at most once, from any goroutine, when the node cannot go on. Its data are safe on disk; the process
	// must end, without Shutdown, which might wait for what hangs. It must not block. Required.
	Fatal func(error)
	// Notify tells the service manager how the node is, as sd_notify(3) does. Only Run calls it. nil = there is none.
	Notify func(state string)
}

// Server is one running node. Its methods are safe for concurrent use.
type Server struct {
	node     *node.Node
	api      *api.Server
	redis    *redis.Server // nil = this node does not speak the Redis protocol
	address  string
	log      *slog.Logger
	memory   nodeMemory
	drain    time.Duration
	fatal    func(error)
	failed   sync.Once
	serving  sync.WaitGroup
	shutdown sync.Once
	stopped  error
	unwatch  context.CancelFunc // ends the comparison of policies

	redisAddress string // of the Redis protocol, with the real port; "" = off
}

// Start opens the API's listener, the operator socket and the node, and answers when requests are taken. The node may
// still be waiting for its cluster then: /readyz tells. ctx bounds Start alone. When it fails nothing is left open.
func Start(ctx context.Context, o Options) (_ *Server, err error) {
	o.Logger = o.Logger.With("name", o.Config.Cluster.Name) // the rooms below add the node's id
	s := &Server{log: o.Logger, drain: o.Config.API.DrainDelay, fatal: o.Fatal}
	s.memory = nodeMemory(o.Config.Memory())
	for _, w := range o.Config.Warnings {
		o.Logger.Warn(w.String())
	}
	// The listeners first: a busy port is the most common mistake and the cheapest to tell.
	public, err := listen(ctx, "api.listen", o.Config.API.Listen)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			public.Close()
		}
	}()
	redis, err := s.listenRedis(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil && redis != nil {
			redis.Close()
		}
	}()
	s.address = public.Addr().String()
	if o.Config.Cluster.APIAddress == "" {
		o.Config.Cluster.APIAddress = s.address
	}
	if o.Config.Backend == config.BackendRaft {
		if err := probe(ctx, "gossip.listen", o.Config.Cluster.GossipListen); err != nil {
			return nil, err
		}
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		newCertificateCollector(o.Config))
	if s.node, err = s.openNode(ctx, o, registry); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = s.node.Shutdown(cancelled()) // err is what the operator needs
		}
	}()
	operator, err := api.ListenOperator(o.Config.Socket)
	if err != nil {
		return nil, fmt.Errorf("open the operator socket (api.socket): %w", err)
	}
	defer func() {
		if err != nil {
			operator.Close()
		}
	}()
	apiConfig, err := s.apiConfig(o, registry)
	if err != nil {
		return nil, err
	}
	if s.api, err = api.New(apiConfig, s.node); err != nil {
		return nil, err
	}
	if redis != nil {
		if s.redis, err = s.newRedis(o, registry); err != nil {
			return nil, err
		}
	}
	if err := s.node.Start(ctx); err != nil {
		return nil, err
	}
	if redis != nil {
		s.serving.Go(func() { s.fail(s.redis.Serve(redis)) })
	}
	s.serving.Go(func() { s.fail(s.api.Serve(public)) })
	s.serving.Go(func() { s.fail(s.api.ServeOperator(operator)) })
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.unwatch = cancel
	s.serving.Go(func() { s.comparePolicies(watching, o.Config.GivenPolicies()) })
	warnUnencrypted(s.log, o.Config.Cluster.EncryptionKeys)
	s.log.Info("node started", "node", s.node.NodeID(), "version", o.Version, "api", s.address, "redis", s.redisAddress,
		"peers", s.node.PeerAddress(), "data", o.Config.Cluster.Dir, "sessions", o.Config.Backend,
		"memory_bytes", int64(s.memory))
	return s, nil
}

func (s *Server) nodeConfig(o Options, registry *prometheus.Registry) (node.Config, error) {
	c := o.Config.Config
	c.AdminPassword = o.AdminPassword
	c.Version = o.Version
	c.Logger = o.Logger
	c.Registerer = registry
	c.Fatal = s.fail
	s.memory.limitNode(&c)
	var err error
	c.Authenticators, err = directories(o.Config)
	return c, err
}

func (s *Server) apiConfig(o Options, registry *prometheus.Registry) (api.Config, error) {
	c := o.Config.API.Config
	c.Node = s.node.NodeID()
	c.Term = s.node.Term
	c.MaxConnections = s.maxConnections(o.Config)
	c.MaxBodyBytes = api.BodyBytes(o.Config.Attributes)
	c.WriteTimeout = max(c.WriteTimeout, 2*o.Config.RequestTimeout)
	c.Logger = o.Logger
	if !o.Config.Log.Requests {
		c.AccessLevel = slog.LevelDebug
	}
	c.Registerer, c.Gatherer = registry, registry
	if o.Config.API.ShowsPages() {
		c.LoginPage, c.DevicePrefix = pages.LoginPath(o.Config.API.Pages.Prefix), o.Config.API.Pages.Prefix
	}
	s.memory.limitAPI(&c)
	s.tellRedis(o, &c)
	var err error
	c.Protocols, err = s.protocols(o)
	return c, err
}

// fail passes the first reason to end the process on.
func (s *Server) fail(err error) {
	if err != nil {
		s.failed.Do(func() { s.fatal(err) })
	}
}

// Address is where the API listens, with the real port.
func (s *Server) Address() string { return s.address }

// Ready tells whether a linearizable request would be served now.
func (s *Server) Ready() error { return s.node.Ready(false) }

// Shutdown drains: /readyz says no, the drain delay passes, requests are finished, leadership is handed over, and all
// is closed. ctx bounds waiting; what does not end by then is cut off. Later calls answer as the first one.
func (s *Server) Shutdown(ctx context.Context) error {
	s.shutdown.Do(func() {
		s.unwatch()
		s.node.Drain()
		s.stopped = errors.Join(s.stopServing(ctx), s.node.Shutdown(ctx))
		s.serving.Wait()
		requestlog.Flush(s.log)
	})
	return s.stopped
}

// stopServing drains all listeners at once: each waits for load balancers to see it.
func (s *Server) stopServing(ctx context.Context) error {
	if s.redis == nil {
		return s.api.Shutdown(ctx)
	}
	redis := make(chan error, 1)
	go func() { redis <- s.redis.Shutdown(ctx) }()
	return errors.Join(s.api.Shutdown(ctx), <-redis)
}

// listen opens a TCP listener and explains what is wrong with the address.
func listen(ctx context.Context, setting, address string) (net.Listener, error) {
	var settings net.ListenConfig
	l, err := settings.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, explainListen(setting, address, err)
	}
	return l, nil
}

// probe says early, and by the setting's name, that an address cannot be had which is only listened on once the node
// belongs to a cluster.
func probe(ctx context.Context, setting, address string) error {
	l, err := listen(ctx, setting, address)
	if err != nil {
		return err
	}
	return l.Close()
}

// cancelled is a context for stopping what never ran.
func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}
