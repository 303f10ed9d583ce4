package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/handshake"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/internal/socket"
)

// Service is the part of a node that a Server needs.
type Service interface {
	contract.StateWaiter
	OpenKeyspace(ctx context.Context, c contract.Call, name string) (contract.Keyspace, error)
}

// Server serves the Redis protocol for one node. Its methods are safe for concurrent use.
type Server struct {
	config         Config
	service        Service
	tls            *tls.Config // may be nil
	commands       commandTable
	metrics        *metrics
	connections    *connlimit.Limiter
	parseSlots     *fairqueue.Semaphore
	ioTurns        *fairqueue.Turns
	yield          func()               // nil, except in tests
	reportSlots    *fairqueue.Semaphore // one for each application; see buildsReport
	shares         *connectionShares
	budget         memoryBudget
	quotaLog       loglimit.Limiter
	slowReaderLog  loglimit.Limiter
	authFailureLog logLimiter
	handshakes     handshake.Monitor
	startedAt      time.Time
	lastID         atomic.Int64

	ctx      context.Context // parent of all calls; canceled when Shutdown times out
	cancel   context.CancelFunc
	draining atomic.Bool
	running  sync.WaitGroup

	mu           sync.Mutex
	listeners    []net.Listener
	conns        map[*conn]struct{}
	applications map[string]*sharedApplicationState
}

// New returns a server. It does not listen or start goroutines.
func New(config Config, service Service) (*Server, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	s := &Server{
		config: config.withDefaults(), service: service, commands: newCommandTable(), startedAt: time.Now(),
		conns: map[*conn]struct{}{}, applications: map[string]*sharedApplicationState{}, budget: memoryBudget{
			max: config.MaxHeldBytes,
		},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	var err error
	if s.tls, err = s.config.loadTLS(); err != nil {
		return nil, err
	}
	s.connections = connlimit.New(connlimit.Limits{
		Total: s.config.MaxConnections, PerSubnet: s.config.MaxConnectionsPerNetwork, Trusted: s.config.isTrustedProxy,
		MinAge: timeToAuthenticate, TLS: s.tls != nil, BoundOutput: true,
		ReceiveBufferBytes: receiveBufferBytes, Buffers: s.config.SocketBudget, Memory: s.config.MemoryBudget,
		HasOwners: true, Authenticated: s.config.Subnets,
		PaceInput: s.tls != nil, // plain input costs only its parsing, which has turns of its own
	})
	s.reportSlots = fairqueue.NewSemaphore(2, "commands such as INFO")
	s.parseSlots = newParseSlots()
	s.ioTurns = newIOTurns()
	s.shares = newConnectionShares(s.config.MaxConnections)
	if s.metrics, err = newMetrics(s); err != nil {
		return nil, fmt.Errorf("register the metrics of the Redis protocol: %w", err)
	}
	s.handshakes.Logger, s.handshakes.Failures = s.config.Logger, s.metrics.handshakeFailures
	return s, nil
}

// timeToAuthenticate is how long a new connection cannot be evicted. With the fewest slots for connections before AUTH,
// a node still admits 512 of them a second.
const timeToAuthenticate = 500 * time.Millisecond

// receiveBufferBytes makes a client with a long pipeline wait for the node. With the up to 32 MiB that Linux would give
// each connection, a few such clients would exceed Config.SocketBudget.
const receiveBufferBytes = 128 << 10

// maxBacklog is how many accepted connections may wait at a full port. It is the default listen backlog of Linux. With
// much less, a small flood would close other connections from its address or subnet, instead of delaying them.
const maxBacklog = 4096

// acceptRetryDelay is how long Serve waits after Accept fails, for example for lack of file descriptors.
const acceptRetryDelay = 50 * time.Millisecond

// Serve accepts connections on l until Shutdown, then returns nil. It closes l.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close()
	s.mu.Lock()
	s.listeners = append(s.listeners, l)
	s.mu.Unlock()
	limits := connlimit.BacklogConfig{
		Size: min(s.config.MaxConnections, maxBacklog), Timeout: s.config.RequestTimeout,
		Reserved: s.config.MaxConnections - s.shares.max,
	}
	backlog := s.connections.NewBacklog(limits, s.startConn)
	defer backlog.Close()
	if s.config.HeapGapBytes != nil {
		serving, stop := context.WithCancel(s.ctx)
		defer stop()
		go s.limitHeapGapsLoop(serving)
	}
	for !s.draining.Load() {
		raw, err := l.Accept()
		switch {
		case err == nil:
			backlog.Push(socket.New(raw))
		case s.draining.Load():
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("serve the Redis protocol: %w", err)
		default:
			select {
			case <-time.After(acceptRetryDelay):
			case <-s.ctx.Done():
			}
		}
	}
	return nil
}

func (s *Server) startConn(limited *connlimit.Conn) {
	c := newConn(s, limited)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Load() {
		_ = limited.Close()
		return
	}
	s.conns[c] = struct{}{}
	s.running.Go(func() {
		c.serve()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	})
}

// closeGracePeriod is the age below which CloseConnections spares a connection, so that a new client still receives
// the error of its AUTH.
const closeGracePeriod = 500 * time.Millisecond

// CloseConnections makes each connection that is older than half a second close after the replies to the commands that
// have arrived. Blocked commands get no reply. It does not wait, and the server keeps accepting connections.
func (s *Server) CloseConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if time.Since(c.createdAt) > closeGracePeriod {
			c.dismiss()
		}
	}
}

// Shutdown keeps serving for DrainDelay, so that load balancers can react. Then it stops accepting connections,
// finishes the commands that have arrived, and closes each connection after its last reply. Blocked commands get no
// reply. If ctx ends first, Shutdown aborts the remaining connections and returns an error.
func (s *Server) Shutdown(ctx context.Context) error {
	delay := time.NewTimer(s.config.DrainDelay)
	defer delay.Stop()
	select {
	case <-delay.C:
	case <-ctx.Done():
	}
	s.stopAccepting()
	finished := make(chan struct{})
	go func() {
		s.running.Wait()
		close(finished)
	}()
	defer s.cancel()
	select {
	case <-finished:
		return nil
	case <-ctx.Done():
	}
	s.cancel()
	s.mu.Lock()
	for c := range s.conns {
		c.transport.abort()
	}
	s.mu.Unlock()
	<-finished
	return fmt.Errorf("finish the commands of the Redis protocol: %w", ctx.Err())
}

// stopAccepting closes the listeners and wakes connections that wait for their clients.
func (s *Server) stopAccepting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining.Store(true)
	for _, l := range s.listeners {
		_ = l.Close()
	}
	for c := range s.conns {
		c.transport.interruptRead()
	}
}
