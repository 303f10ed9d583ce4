package server

import (
	"cmp"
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
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
	"github.com/hydrastore/hydrastore/internal/volume"
	"github.com/hydrastore/hydrastore/node"
)

// Options configure Start.
type Options struct {
	Config        config.Config
	AdminPassword string // for the initial admin, created if the cluster has none; "" = do not create
	Version       string // shown to operators
	// Logger must not block: Raft's goroutines log, too.
	Logger *slog.Logger
	// DroppedLogLines returns the number of lines that Logger has dropped. It may be nil.
	DroppedLogLines func() uint64
	// Fatal is called at most once, from any goroutine, on an unrecoverable error. The node's data is safe on disk. The
	// process must exit without calling Shutdown, which might hang. Fatal must not block. Required.
	Fatal func(error)
	// Notify reports the node's state to the service manager, like sd_notify(3). Only Run calls it. It may be nil.
	Notify func(state string)
}

// Server is one running node. Its methods are safe for concurrent use.
type Server struct {
	node     *node.Node
	api      *api.Server
	redis    *redis.Server // nil if the Redis protocol is disabled
	address  string
	log      *slog.Logger
	memory   nodeMemoryBytes
	sockets  *socketbudget.Budget
	conns    *connectionMemory
	drain    time.Duration
	fatal    func(error)
	failed   sync.Once
	serving  sync.WaitGroup
	shutdown sync.Once
	stopped  error
	unwatch  context.CancelFunc // stops the watchers of policies and memory, and the work of providers

	providers   *idp.Providers
	revalidated chan struct{} // closed when providers.Run has returned

	redisAddress    string           // with the bound port; "" = disabled
	sentinelAddress string           // as advertised; "" = disabled
	sentinel        *sentinel.Server // nil if Sentinel discovery is disabled
}

// Start opens the API listener, the operator socket and the node, and returns once requests are accepted. The node may
// still be waiting for its cluster; see /readyz. ctx bounds only Start. On error, nothing is left open.
func Start(ctx context.Context, o Options) (_ *Server, err error) {
	var space logSpace
	sampler := loglimit.NewSampler(o.Logger.Handler(), space.check)
	o.Logger = slog.New(sampler).With("name", o.Config.Cluster.Name) // lower layers add the node ID
	s := &Server{log: o.Logger, drain: o.Config.API.DrainDelay, fatal: o.Fatal}
	s.memory = nodeMemoryBytes(o.Config.MemoryLimit())
	s.sockets = s.memory.newSocketBudget(o.Logger)
	s.conns = newConnectionMemory(s.memory, o.Config.API.TLSCertFile != "", o.Logger)
	for _, w := range o.Config.Warnings {
		o.Logger.Warn(w.String())
	}
	// Open the listeners first: a port in use is the most common error and the cheapest to detect.
	public, err := listen(ctx, "api.listen", o.Config.API.Listen)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			public.Close()
		}
	}()
	var admin net.Listener
	if address := o.Config.API.AdminListen; address != "" {
		if admin, err = listen(ctx, "api.admin_listen", address); err != nil {
			return nil, err
		}
		defer func() {
			if err != nil {
				admin.Close()
			}
		}()
	}
	redis, err := s.listenRedis(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil && redis != nil {
			redis.Close()
		}
	}()
	var sentinel net.Listener
	if address := o.Config.Protocols.SentinelListen; address != "" {
		if sentinel, err = listen(ctx, "protocols.sentinel.listen", address); err != nil {
			return nil, err
		}
		defer func() {
			if err != nil {
				sentinel.Close()
			}
		}()
		o.Config.Cluster.SentinelAddress = cmp.Or(o.Config.Cluster.SentinelAddress, sentinel.Addr().String())
		s.sentinelAddress = o.Config.Cluster.SentinelAddress
	}
	s.address = public.Addr().String()
	if o.Config.Cluster.APIAddress == "" {
		o.Config.Cluster.APIAddress = s.address
	}
	if o.Config.Backend == config.BackendRaft {
		if err := checkAddressFree(ctx, "gossip.listen", o.Config.Cluster.GossipListen); err != nil {
			return nil, err
		}
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		volume.Collector(newCertificateCollector(o.Config)), newDroppedLogLinesCounter(o.DroppedLogLines),
		newSampledOutLogLinesCounter(sampler), newSocketEvictionsCounter(s.sockets))
	registry.MustRegister(s.conns.metrics()...)
	if s.node, err = s.openNode(ctx, o, registry); err != nil {
		return nil, err
	}
	space.node.Store(s.node)
	defer func() {
		if err != nil {
			_ = s.node.Shutdown(cancelledContext()) // err is the relevant error
		}
	}()
	operator, err := api.ListenOperatorSocket(o.Config.Socket)
	if err != nil {
		return nil, fmt.Errorf("open the operator socket (api.socket): %w", err)
	}
	defer func() {
		if err != nil {
			operator.Close()
		}
	}()
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.unwatch = cancel
	s.revalidated = make(chan struct{})
	o.Config.OIDC.Logger, o.Config.OIDC.ReportRejection = s.log, s.node.ReportRejectedLogin
	if s.providers, err = idp.New(watching, o.Config.OIDC); err != nil {
		return nil, err
	}
	apiConfig, err := s.apiConfig(o, registry)
	if err != nil {
		return nil, err
	}
	if s.api, err = api.New(apiConfig, s.node); err != nil {
		return nil, err
	}
	if redis != nil {
		if err := s.createRedisServers(o, apiConfig.MaxConnections, registry); err != nil {
			return nil, err
		}
	}
	// Loading a large snapshot takes a while. Meanwhile /livez must succeed, and /readyz reports the progress.
	if admin != nil {
		s.serving.Go(func() { s.reportFatal(s.api.ServeAdmin(admin)) })
	}
	s.serving.Go(func() { s.reportFatal(s.api.Serve(public)) })
	if err := s.node.Start(ctx); err != nil {
		_ = s.api.Shutdown(cancelledContext()) // err is the relevant error
		return nil, err
	}
	if redis != nil {
		s.serving.Go(func() { s.reportFatal(s.redis.Serve(redis)) })
	}
	if sentinel != nil {
		s.serving.Go(func() { s.reportFatal(s.sentinel.Serve(sentinel)) })
	}
	s.serving.Go(func() { s.reportFatal(s.api.ServeOperatorSocket(operator)) })
	s.serving.Go(func() {
		defer close(s.revalidated)
		s.providers.Run(watching, s.node)
	})
	s.serving.Go(func() { s.sockets.Run(watching) })
	s.serving.Go(func() { s.conns.run(watching, s.api, s.node.StateBytes) })
	s.serving.Go(func() { s.warnOnPolicyDrift(watching, o.Config.ConfiguredPolicies()) })
	warnIfStorageUnencrypted(s.log, o.Config.Cluster.EncryptionKeys)
	s.log.Info("node started", "node", s.node.NodeID(), "version", o.Version, "api", s.address, "redis", s.redisAddress,
		"sentinel", o.Config.Cluster.SentinelAddress,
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
	c.Fatal = s.reportFatal
	s.memory.applyNodeLimits(&c)
	var err error
	c.Authenticators, err = ldapAuthenticators(o.Config, o.Logger)
	return c, err
}

func (s *Server) apiConfig(o Options, registry *prometheus.Registry) (api.Config, error) {
	c := o.Config.API.Config
	c.Node = s.node.NodeID()
	c.Term = s.node.Term
	c.AdminListener = o.Config.API.AdminListen != ""
	c.MaxConnections = s.maxConnections(o.Config)
	c.MaxBodyBytes = api.MaxBodyBytesForAttributes(o.Config.Attributes)
	c.WriteTimeout = max(c.WriteTimeout, 2*o.Config.RequestTimeout)
	c.Logger = o.Logger
	if !o.Config.Log.Requests {
		c.AccessLevel = slog.LevelDebug
	}
	c.Registerer, c.Gatherer = registry, registry
	if o.Config.API.ServesLoginPages() {
		c.LoginPage, c.DevicePrefix = pages.LoginPath(o.Config.API.Pages.Prefix), o.Config.API.Pages.Prefix
		c.SiteKeys = o.Config.API.Pages.SiteKeys
		c.ForbiddenPage = pages.ForbiddenPath(o.Config.API.Pages.Prefix)
	}
	c.SocketBudget = s.sockets
	s.memory.applyAPILimits(&c)
	s.setAdvertisedRedisAddress(o, &c)
	c.DisabledPaths = disabledPaths(o.Config)
	var err error
	if c.AllowsSite, err = o.Config.API.Pages.SiteFilter(); err != nil {
		return c, err
	}
	c.Protocols, err = s.enabledProtocols(o)
	return c, err
}

// reportFatal reports the first fatal error.
func (s *Server) reportFatal(err error) {
	if err != nil {
		s.failed.Do(func() { s.fatal(err) })
	}
}

// Address returns the API's listen address, with the bound port.
func (s *Server) Address() string { return s.address }

// SentinelAddress returns the advertised address of Sentinel discovery, or "" if it is disabled.
func (s *Server) SentinelAddress() string { return s.sentinelAddress }

// Ready returns nil if the node can serve a linearizable request now.
func (s *Server) Ready() error { return s.node.Ready(false) }

// Shutdown drains the server: /readyz fails, the drain delay elapses, in-flight requests finish, leadership is
// transferred, and everything is closed. Work that is still running when ctx is done is aborted. Requests are aborted
// up to 5 s before its deadline, with a warning instead of an error. Later calls return the first call's result.
func (s *Server) Shutdown(ctx context.Context) error {
	s.shutdown.Do(func() {
		s.unwatch()
		if s.sentinel != nil {
			s.sentinel.Close() // first, so that the peers move its clients during the drain delay
		}
		s.node.Drain()
		err := s.finishRequests(ctx)
		s.providers.Close()
		s.stopped = errors.Join(err, s.node.Shutdown(ctx))
		s.serving.Wait()
	})
	return s.stopped
}

// nodeShutdownTime is the part of a shutdown that requests cannot use, so that the node can transfer leadership.
const nodeShutdownTime = 5 * time.Second

// finishRequests stops serving, and waits for the running revalidations. It leaves the node nodeShutdownTime before the
// deadline of ctx, or a third of the time if that is less. A request that it must abort for that is no error of the
// shutdown, because any client can stall its own.
func (s *Server) finishRequests(ctx context.Context) error {
	if deadline, limited := ctx.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-min(nodeShutdownTime, time.Until(deadline)/3)))
		defer cancel()
	}
	err := s.stopServing(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		s.log.Warn("stopping: aborted the requests that did not finish in time", "error", err.Error())
		err = nil
	}
	select {
	case <-s.revalidated: // they have stored their refresh tokens
	case <-ctx.Done():
	}
	return err
}

// stopServing drains all listeners concurrently, because each waits for the drain delay.
func (s *Server) stopServing(ctx context.Context) error {
	if s.redis == nil {
		return s.api.Shutdown(ctx)
	}
	redis := make(chan error, 1)
	go func() { redis <- s.redis.Shutdown(ctx) }()
	return errors.Join(s.api.Shutdown(ctx), <-redis)
}

// listen opens a TCP listener. Errors name the setting.
func listen(ctx context.Context, setting, address string) (net.Listener, error) {
	var settings net.ListenConfig
	l, err := settings.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, explainListenError(setting, address, err)
	}
	return l, nil
}

// checkAddressFree checks early that an address is available, for listeners that open only after the node has joined a
// cluster.
func checkAddressFree(ctx context.Context, setting, address string) error {
	l, err := listen(ctx, setting, address)
	if err != nil {
		return err
	}
	return l.Close()
}

// cancelledContext returns a cancelled context, to stop a node that never started.
func cancelledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}
