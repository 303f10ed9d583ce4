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
	"slices"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/device"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/internal/lazyconn"
	"github.com/hydrastore/hydrastore/api/rest"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/requestlog"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/session"
)

// Server answers HTTP for one node: the public handler on any number of listeners, and the operator's on the node's own
// Unix socket. Its methods are safe for concurrent use.
type Server struct {
	config       Config
	service      rest.Service
	tls          *tls.Config // nil = none
	addresses    httpx.Addresses
	cookies      httpx.Cookies
	requestIDs   *requestIDs
	metrics      *metrics
	requestLog   *requestlog.Writer // nil = the logger is of another kind
	draining     atomic.Bool
	stopping     context.Context // ends when listeners close
	connections  *connlimit.Set  // of the public listeners
	unknownProxy unknownProxy

	public, operator             http.Handler
	publicServer, operatorServer *http.Server
}

// New makes a server that asks service. It neither listens nor starts anything.
func New(config Config, service rest.Service) (*Server, error) {
	cookies := httpx.NewCookies(config.CookieName, cmp.Or(config.DevicePrefix, device.DefaultPrefix))
	if cookies.Enabled() {
		browsers := device.New(cookies.Devices, cookies.Cookie, service)
		config.Protocols = append(slices.Clone(config.Protocols), browsers)
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}
	s := &Server{
		config: config.withDefaults(), service: service,
		addresses: httpx.NewAddresses(config.TrustedProxies), cookies: cookies,
	}
	s.unknownProxy.started = time.Now()
	s.requestLog = requestlog.Requests(s.config.Logger)
	var err error
	if s.tls, err = config.tls(); err != nil {
		return nil, err
	}
	if s.requestIDs, err = newRequestIDs(); err != nil {
		return nil, err
	}
	s.connections = connlimit.New(connlimit.Limits{
		Total: s.config.MaxConnections, PerSite: s.config.MaxConnectionsPerNetwork, Trusted: s.addresses.IsTrusted,
	})
	if s.metrics, err = newMetrics(s); err != nil {
		return nil, fmt.Errorf("register the API's metrics: %w", err)
	}
	var stop context.CancelFunc
	s.stopping, stop = context.WithCancel(context.Background())
	s.public, s.operator = newRouter(s, false), newRouter(s, true)
	s.publicServer = s.httpServer(s.public)
	s.operatorServer = s.httpServer(s.operator)
	s.publicServer.RegisterOnShutdown(stop)
	s.operatorServer.RegisterOnShutdown(stop)
	return s, nil
}

// Handler returns the routes as an http.Handler. Whoever reaches the operator's handler acts as an admin without a
// key: serve it on a socket that only the node's owner can open.
func (s *Server) Handler(operator bool) http.Handler {
	if operator {
		return s.operator
	}
	return s.public
}

// ready says why load balancers should turn away; nil = they should not.
func (s *Server) ready(local bool) error {
	if s.draining.Load() {
		return session.Errorf(session.CodeUnavailable, "the node is draining: it stops soon")
	}
	return s.service.Ready(local)
}

func (s *Server) httpServer(handler http.Handler) *http.Server {
	c := s.config
	return &http.Server{
		Handler: generalOptions(handler), DisableGeneralOptionsHandler: true,
		ReadHeaderTimeout: c.ReadHeaderTimeout, ReadTimeout: c.ReadTimeout, WriteTimeout: c.WriteTimeout,
		IdleTimeout: c.IdleTimeout, MaxHeaderBytes: c.MaxHeaderBytes, ConnState: noteUse,
		ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: c.MaxStreams, MaxReadFrameSize: leastFrameBytes,
			MaxReceiveBufferPerConnection: windowBytes, MaxReceiveBufferPerStream: windowBytes,
		},
	}
}

// What one HTTP/2 connection may make the server keep before a handler asks for it: one frame, and a window for all its
// streams together.
const (
	leastFrameBytes = 16 << 10 // the least that RFC 9113 allows
	windowBytes     = 64 << 10
)

// Serve answers the public API on l until Shutdown, then returns nil. It closes l.
func (s *Server) Serve(l net.Listener) error {
	l = s.connections.Listener(socket.Listener{Listener: l})
	if s.config.ProxyProtocol {
		l = proxied(l, s.addresses, s.config.ReadHeaderTimeout)
	}
	if s.tls != nil {
		l = tls.NewListener(l, s.tls)
	} else {
		l = lazyconn.Listener(l)
	}
	return served(s.publicServer.Serve(l))
}

// ServeOperator answers the operator's API on l, which must be a Unix socket of mode 0600 (see ListenOperator), until
// Shutdown, then returns nil. It closes l.
func (s *Server) ServeOperator(l net.Listener) error {
	return served(s.operatorServer.Serve(connlimit.New(connlimit.Limits{Total: operatorConnections}).Listener(l)))
}

func served(err error) error {
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve the API: %w", err)
}

// Shutdown stops in the order that lets a load balancer lose no request: /readyz answers 503, DrainDelay passes while
// everything else is served, then listeners and idle connections close, every answer says Connection: close, and
// Shutdown waits for the requests under way. When ctx ends first the rest is cut off and the error says so.
func (s *Server) Shutdown(ctx context.Context) error {
	s.draining.Store(true)
	delay := time.NewTimer(s.config.DrainDelay)
	defer delay.Stop()
	select {
	case <-delay.C:
	case <-ctx.Done():
	}
	return errors.Join(stop(ctx, s.publicServer), stop(ctx, s.operatorServer))
}

func stop(ctx context.Context, server *http.Server) error {
	err := server.Shutdown(ctx)
	if err == nil {
		return nil
	}
	return errors.Join(fmt.Errorf("finish the API's requests: %w", err), server.Close())
}
