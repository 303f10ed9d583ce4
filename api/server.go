package api

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/device"
	"github.com/hydrastore/hydrastore/api/forwardauth"
	"github.com/hydrastore/hydrastore/api/internal/handshake"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/rest"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/session"
)

// Server serves HTTP for one node: the public handler on any number of listeners, and the operator handler on the
// node's Unix socket. Its methods are safe for concurrent use.
type Server struct {
	config        Config
	service       rest.Service
	tls           *tls.Config // may be nil
	addresses     httpx.AddressResolver
	cookies       httpx.SessionCookieManager
	requestIDs    *requestIDGenerator
	metrics       *metrics
	draining      atomic.Bool
	stopping      context.Context                 // canceled when the listeners close
	connections   *connlimit.Limiter              // of the public listeners
	authenticated *fairqueue.AuthenticatedSubnets // of all listeners
	proxyWarning  untrustedProxyWarning
	handshakes    handshake.Monitor
	eventSlots    *fairqueue.Semaphore // of all listeners
	yield         func()               // nil, except in tests

	public, operator             http.Handler
	publicServer, operatorServer *http.Server
	adminServer                  *http.Server // nil without Config.AdminListener
}

// New returns a server backed by service. It does not listen or start goroutines.
func New(config Config, service rest.Service) (*Server, error) {
	cookies := httpx.NewSessionCookieManager(config.CookieName, cmp.Or(config.DevicePrefix, device.DefaultPrefix))
	if cookies.Enabled() {
		browsers := device.New(cookies.Devices, cookies.NewCookie, service)
		config.Protocols = append(slices.Clone(config.Protocols), browsers)
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}
	s := &Server{
		config: config.withDefaults(), service: service,
		addresses: httpx.NewAddressResolver(config.TrustedProxies), cookies: cookies,
		eventSlots:    fairqueue.NewSemaphore(runtime.GOMAXPROCS(0), "event streams"),
		authenticated: fairqueue.NewAuthenticatedSubnets(),
	}
	s.proxyWarning.started = time.Now()
	var err error
	if s.tls, err = config.loadTLS(); err != nil {
		return nil, err
	}
	if s.requestIDs, err = newRequestIDGenerator(); err != nil {
		return nil, err
	}
	s.connections = connlimit.New(connlimit.Limits{
		Total: s.config.MaxConnections, PerSubnet: s.config.MaxConnectionsPerNetwork, Trusted: s.addresses.IsTrustedProxy,
		StalledWrite: stalledWrite, SlowRequest: slowRequest, IdleBytes: idleBytes, TLS: s.tls != nil, PaceInput: true,
		BoundOutput: true, Buffers: s.config.SocketBudget, Authenticated: s.authenticated,
	})
	if s.metrics, err = newMetrics(s); err != nil {
		return nil, fmt.Errorf("register the API's metrics: %w", err)
	}
	s.handshakes.Logger, s.handshakes.Failures = s.config.Logger, s.metrics.handshakeFailures
	var stop context.CancelFunc
	s.stopping, stop = context.WithCancel(context.Background())
	s.public, s.operator = newRouter(s, publicListener), newRouter(s, operatorSocket)
	s.publicServer = s.newHTTPServer(s.public)
	s.operatorServer = s.newHTTPServer(s.withProfiling(s.operator))
	s.publicServer.RegisterOnShutdown(stop)
	s.operatorServer.RegisterOnShutdown(stop)
	if config.AdminListener {
		s.adminServer = s.newHTTPServer(newRouter(s, adminListener))
	}
	return s, nil
}

// Handler returns the routes as an http.Handler. The operator handler grants admin rights without a key: serve it only
// on a socket that is restricted to the node's owner.
func (s *Server) Handler(forOperatorSocket bool) http.Handler {
	if forOperatorSocket {
		return s.operator
	}
	return s.public
}

// LimitConnections lowers the maximum of the public listeners' connections below Config.MaxConnections, or raises it
// again up to that. Connections beyond it are evicted as on a full port.
func (s *Server) LimitConnections(total int) { s.connections.SetTotal(total) }

// OpenConnections returns the number of the public listeners' connections.
func (s *Server) OpenConnections() int { return s.connections.Stats().Open }

// checkReady returns the reason why load balancers should avoid this node, or nil.
func (s *Server) checkReady(local bool) error {
	if s.draining.Load() {
		return session.Errorf(session.CodeUnavailable, "the node is draining and will stop soon")
	}
	return s.service.Ready(local)
}

func (s *Server) newHTTPServer(handler http.Handler) *http.Server {
	c := s.config
	var protocols http.Protocols
	protocols.SetHTTP1(true) // the limits on connections do not bound the work of HTTP/2 frames; see ADR 191
	return &http.Server{
		Handler: s.limitHeaderFields(routeOptionsProbesToReadyz(forwardauth.AcceptPathPrefix(handler))),

		DisableGeneralOptionsHandler: true,
		ReadHeaderTimeout:            c.ReadHeaderTimeout, ReadTimeout: c.ReadTimeout, WriteTimeout: c.WriteTimeout,
		IdleTimeout: c.IdleTimeout, MaxHeaderBytes: c.MaxHeaderBytes, ConnState: s.trackConnState, ConnContext: connContext,
		ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug), Protocols: &protocols,
	}
}

// Serve serves the public API on l until Shutdown, then returns nil. It closes l.
func (s *Server) Serve(l net.Listener) error { return s.serveTCP(s.publicServer, s.connections, l) }

// ServeAdmin is Serve for the console and the whole REST API. It requires Config.AdminListener. Its connections have a
// separate limit, so that a flood at the public listener does not lock admins out.
func (s *Server) ServeAdmin(l net.Listener) error {
	limiter := connlimit.New(connlimit.Limits{
		Total: maxOperatorConnections, StalledWrite: stalledWrite, IdleBytes: idleBytes, TLS: s.tls != nil, PaceInput: true,
		BoundOutput: true, Buffers: s.config.SocketBudget, Authenticated: s.authenticated,
	})
	return s.serveTCP(s.adminServer, limiter, l)
}

func (s *Server) serveTCP(server *http.Server, limiter *connlimit.Limiter, l net.Listener) error {
	l = limiter.WrapListener(socket.Listener{Listener: l})
	if s.config.ProxyProtocol {
		l = proxyProtocolListener{l, s.addresses, s.config.ReadHeaderTimeout}
	}
	if s.tls != nil {
		l = tlsListener{l, s.tls}
	}
	return ignoreServerClosed(server.Serve(l))
}

// ServeOperatorSocket serves the operator API on l until Shutdown, then returns nil. l must be a Unix socket with mode
// 0600 (see ListenOperatorSocket). It closes l.
func (s *Server) ServeOperatorSocket(l net.Listener) error {
	return ignoreServerClosed(
		s.operatorServer.Serve(connlimit.New(connlimit.Limits{Total: maxOperatorConnections}).WrapListener(l)))
}

func ignoreServerClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve the API: %w", err)
}

// Shutdown stops the server without losing requests behind a load balancer:
//  1. /readyz returns 503 while everything else is served for DrainDelay.
//  2. Listeners and idle connections close, and responses carry Connection: close.
//  3. Shutdown waits for requests in progress.
//
// If ctx ends first, the remaining requests are aborted and Shutdown returns an error.
func (s *Server) Shutdown(ctx context.Context) error {
	s.draining.Store(true)
	delay := time.NewTimer(s.config.DrainDelay)
	defer delay.Stop()
	select {
	case <-delay.C:
	case <-ctx.Done():
	}
	err := errors.Join(shutdownServer(ctx, s.publicServer), shutdownServer(ctx, s.operatorServer))
	if s.adminServer != nil {
		err = errors.Join(err, shutdownServer(ctx, s.adminServer))
	}
	return err
}

func shutdownServer(ctx context.Context, server *http.Server) error {
	err := server.Shutdown(ctx)
	if err == nil {
		return nil
	}
	return errors.Join(fmt.Errorf("finish the API's requests: %w", err), server.Close())
}
