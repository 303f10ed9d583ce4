package sentinel

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/handshake"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/tlsreload"
)

// Node is the node for which a Server replies. Only OpenKeyspace may block.
type Node interface {
	// CheckServing returns an error if requests should go to other nodes.
	CheckServing() error
	// Staleness returns the time since the node's state was last confirmed by a quorum; known is false before the first.
	Staleness() (age time.Duration, known bool)
	// PeerSentinelAddresses returns the host:port of the other members' Sentinel ports, without duplicates.
	PeerSentinelAddresses() []string
	// OpenKeyspace validates an application's key.
	OpenKeyspace(ctx context.Context, c contract.Call, name string) (contract.Keyspace, error)
}

const (
	// availabilityInterval is how often the server checks whether its node can serve requests.
	availabilityInterval = 100 * time.Millisecond
	// acceptRetryDelay is how long Serve waits after Accept fails, for example for lack of file descriptors.
	acceptRetryDelay = 50 * time.Millisecond
)

// Server is the Sentinel of one node. Its methods are safe for concurrent use.
type Server struct {
	config     Config
	node       Node
	self       endpoint    // of this node's Redis port
	tls        *tls.Config // may be nil
	limiter    *connlimit.Limiter
	shares     *protectionShares
	metrics    *metrics
	lastID     atomic.Int64
	handshakes handshake.Monitor

	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	conns map[*conn]struct{}
}

// endpoint is an address in the form of the Sentinel protocol, in which the port is a string, too.
type endpoint struct{ host, port string }

func splitEndpoint(address string) endpoint {
	host, port, _ := net.SplitHostPort(address)
	return endpoint{host, port}
}

// New returns a server. It does not listen or start goroutines.
func New(config Config, node Node) (*Server, error) {
	err := config.Validate()
	if err != nil {
		return nil, fmt.Errorf("configure the Sentinel port: %w", err)
	}
	config.Connections.TLS = config.TLSCertFile != ""
	config.Connections.PaceInput = true
	config.Connections.HasOwners = true
	s := &Server{
		config: config, node: node, self: splitEndpoint(config.RedisAddress), limiter: connlimit.New(config.Connections),
		shares: newProtectionShares(config.Connections.Total), conns: map[*conn]struct{}{},
	}
	if config.TLSCertFile != "" {
		if s.tls, err = tlsreload.ServerConfig(config.TLSCertFile, config.TLSKeyFile, config.Logger); err != nil {
			return nil, fmt.Errorf("configure the Sentinel port: %w", err)
		}
	}
	if s.metrics, err = newMetrics(config.Registerer, s.limiter); err != nil {
		return nil, fmt.Errorf("register the metrics of the Sentinel port: %w", err)
	}
	s.handshakes.Logger, s.handshakes.Failures = config.Logger, s.metrics.handshakeFailures
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Serve accepts connections on l and monitors the node and its peers. After Close it returns nil, once its goroutines
// have ended. It closes l. Call it once.
func (s *Server) Serve(l net.Listener) error {
	defer s.running.Wait()
	defer s.Close()
	s.running.Go(func() {
		<-s.ctx.Done()
		l.Close()
	})
	s.running.Go(s.monitorAvailability)
	s.running.Go(s.monitorMembers)
	for {
		raw, err := l.Accept()
		switch {
		case err == nil:
			s.startConn(raw)
		case s.ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("serve the Sentinel port: %w", err)
		default:
			s.sleep(acceptRetryDelay)
		}
	}
}

// Close closes the listener and all connections without waiting. The peers then move this node's clients, so call it
// while the Redis port still serves them.
func (s *Server) Close() {
	s.cancel()
	s.forEachConn((*conn).abort)
}

func (s *Server) startConn(raw net.Conn) {
	// Closing before the first reply is the only rejection after which every client library asks its next Sentinel.
	if s.checkAvailable() != nil {
		raw.Close()
		return
	}
	limited := s.limiter.Add(raw)
	if limited == nil {
		return
	}
	c := newConn(s, limited)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		c.abort()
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

// forEachConn calls f, which must not block, for every open connection.
func (s *Server) forEachConn(f func(*conn)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		f(c)
	}
}

// checkAvailable returns the reason why clients should use another node, or nil.
func (s *Server) checkAvailable() error {
	if err := s.node.CheckServing(); err != nil {
		return err
	}
	if age, known := s.node.Staleness(); !known || age > s.config.MaxStaleness {
		return fmt.Errorf("no contact with a quorum for more than %v", s.config.MaxStaleness)
	}
	return nil
}

// monitorAvailability closes the Sentinel and Redis connections for as long as the node is unavailable. Closing them
// once would miss a client that has just received this node's address.
func (s *Server) monitorAvailability() {
	for wasAvailable := false; s.sleep(availabilityInterval); {
		err := s.checkAvailable()
		if err != nil && s.ctx.Err() == nil { // a stopping node drains its Redis port instead
			if wasAvailable {
				s.config.Logger.Warn("closing the Sentinel and Redis connections, so that clients use another node",
					slog.Any("cause", err))
			}
			s.forEachConn((*conn).abort)
			s.config.CloseRedisConnections()
		}
		wasAvailable = err == nil
	}
}

// sleep waits for d, and returns false if the server was closed first.
func (s *Server) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.ctx.Done():
		return false
	}
}
