package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/loglimit"
)

// Handler serves one call. It runs on its own goroutine and owns payload; the returned bytes are copied before the
// goroutine exits. from is the peer's authenticated identity. ctx is done when the caller's deadline passes, the caller
// cancels, the connection is lost, or the Link closes. Return an error from NewCallError to send a stable code. A panic
// crashes the process.
type Handler func(ctx context.Context, from Identity, payload []byte) ([]byte, error)

// closeGrace is how long Close waits for handlers to respond after canceling their contexts.
const closeGrace = time.Second

// Link is a node's peer port. It accepts and dials connections, and is safe for concurrent use.
type Link struct {
	cfg      Config
	listener net.Listener // nil = no port is open
	addr     string
	certs    tlsProvider
	streams  *raftStreamLayer
	methods  map[ConnPurpose]map[string]Handler // read-only once serving
	counters statsCounters
	logLimit loglimit.Limiter
	accepted *connlimit.Limiter // evicts unauthenticated connections when full
	conns    connSet

	ctx       context.Context // canceled by Close; used for dials
	cancel    context.CancelFunc
	grace     time.Duration  // closeGrace; longer in tests
	abandoned chan struct{}  // closed when Close stops waiting for handlers
	wg        sync.WaitGroup // tracks all goroutines except handlers; Add only under mu, before Close

	poolMu sync.Mutex // lock order: poolMu, pooledConn.mu, mu
	pool   map[poolKey]*pooledConn

	mu      sync.Mutex
	serving bool
	closed  bool
	servers map[*serverConn]struct{}
}

// Open opens the port. No connection is accepted before Serve.
func Open(cfg Config) (*Link, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	l := &Link{
		cfg:       cfg.withDefaults(),
		methods:   map[ConnPurpose]map[string]Handler{PurposeRPC: {}, PurposeBootstrap: {}},
		grace:     closeGrace,
		abandoned: make(chan struct{}),
		pool:      make(map[poolKey]*pooledConn),
		servers:   make(map[*serverConn]struct{}),
	}
	l.conns = connSet{conns: make(map[*byteCountingConn]struct{})}
	l.accepted = connlimit.New(connlimit.Limits{Total: l.cfg.MaxConns, TLS: true})
	l.streams = &raftStreamLayer{link: l, arrived: make(chan net.Conn, raftBacklog), closed: newOnceChan()}
	var err error
	if l.certs, err = openTLSProvider(l.cfg); err != nil {
		return nil, fmt.Errorf("link: %w", err)
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	if err = l.listen(); err != nil {
		l.cancel()
		return nil, fmt.Errorf("link: %w", err)
	}
	return l, nil
}

// Addr returns the advertised host:port, or "" if no port is open.
func (l *Link) Addr() string { return l.addr }

// RegisterRPCHandler registers h for calls of method on connections of purpose p. It must be called before Serve. It
// panics on a duplicate registration, and for PurposeRaft, which carries no calls.
func (l *Link) RegisterRPCHandler(method string, p ConnPurpose, h Handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	methods := l.methods[p]
	switch {
	case l.serving:
		panic("link: Handle after Serve: " + method)
	case methods == nil:
		panic("link: no calls of purpose " + p.String() + ": " + method)
	case methods[method] != nil:
		panic("link: registered twice: " + method)
	case method == "" || len(method) > maxMethodBytes:
		panic("link: a method's name has 1 to 255 bytes: " + method)
	}
	methods[method] = h
}

// Serve starts accepting and returns at once. Further calls, and calls after Close, do nothing.
func (l *Link) Serve() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving || l.closed {
		return
	}
	l.serving = true
	if l.listener != nil {
		l.wg.Go(l.acceptLoop)
	}
}

// goBackground runs f as a goroutine that Close waits for.
func (l *Link) goBackground(f func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return ErrClosed
	}
	l.wg.Go(f)
	return nil
}

// gossipKeys returns the current keyring.
func (l *Link) gossipKeys() [][]byte {
	if l.cfg.GossipKeys != nil {
		return l.cfg.GossipKeys()
	}
	return [][]byte{l.cfg.GossipKey}
}

// errHandlersRunning means that Close timed out waiting for handlers.
var errHandlersRunning = errors.New("link: handlers are still running after their contexts were canceled")

// Close stops accepting, cancels running handlers, waits briefly for their responses to be sent, closes every
// connection including Raft's, and waits for the Link's goroutines. It returns an error if handlers ignore their
// contexts. Only the first call has an effect.
func (l *Link) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	servers := make([]*serverConn, 0, len(l.servers))
	for s := range l.servers {
		servers = append(servers, s)
	}
	l.mu.Unlock()

	l.cancel()
	err := errors.Join(l.stopListening(), l.streams.Close(), l.drainInboundConns(servers))
	l.conns.closeAll()
	l.wg.Wait()
	return err
}

// drainInboundConns cancels running handlers and gives them l.grace to respond.
func (l *Link) drainInboundConns(servers []*serverConn) error {
	defer close(l.abandoned)
	for _, s := range servers {
		s.cancelAll()
	}
	grace := time.NewTimer(l.grace)
	defer grace.Stop()
	for _, s := range servers {
		select {
		case <-s.idle:
		case <-grace.C:
			return errHandlersRunning
		}
	}
	for _, s := range servers {
		s.flushAndClose()
	}
	for _, s := range servers {
		select {
		case <-s.written:
		case <-grace.C:
			return nil // the peer is not reading
		}
	}
	return nil
}

// onceChan wraps a channel so that closing it repeatedly is safe.
type onceChan struct {
	ch   chan struct{}
	once sync.Once
}

func newOnceChan() *onceChan { return &onceChan{ch: make(chan struct{})} }

func (c *onceChan) close() { c.once.Do(func() { close(c.ch) }) }

func (c *onceChan) isClosed() bool {
	select {
	case <-c.ch:
		return true
	default:
		return false
	}
}
