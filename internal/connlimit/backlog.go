package connlimit

import (
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
)

// connectionCost estimates the processor time of a connection with AUTH, two commands and its end. It is rounded up
// from the nodes' CPU usage in the case abandoned-commands of the pressure benchmark.
const connectionCost = 250 * time.Microsecond

// Backlog holds accepted connections until the port has room and the node has time for them. It adds them in turn by
// client, subnet and address. In the kernel's listen backlog, a new client would wait behind a whole flood. Its methods
// are safe for concurrent use.
//
// Connections start in time slices, because a client that does not wait for its replies is slowed down nowhere else.
// Those of a trusted proxy are exempt: the Backlog cannot tell its clients apart, so it would delay them all.
//
// A client that fills the port gets one connection every 2 ms, unless they wait for long; see reconnect.go.
type Backlog struct {
	limiter *Limiter
	config  BacklogConfig
	done    chan struct{} // closed when the goroutine has ended

	mu      sync.Mutex
	changed sync.Cond // signaled by Push and Close, and when a client leaves paced
	waiting fairqueue.Queue[string, acceptedConn]
	paced   map[string]bool // the clients within a reconnectInterval
	closed  bool
}

type acceptedConn struct {
	net.Conn
	client string
	at     time.Time
}

// BacklogConfig configures a Backlog. Size and Timeout must be positive.
type BacklogConfig struct {
	Size int // how many connections can wait beyond Limits.Total
	// Timeout is the wait after which a connection is closed unread if its client has left. Until then it is served,
	// because a client may send writes without reading their replies.
	Timeout time.Duration
	// Reserved is the part of Limits.Total that the server keeps free for connections before their authentication. The
	// port counts as full without it.
	Reserved int
}

// NewBacklog returns an empty Backlog. Its goroutine calls serve with each connection that the Limiter admits, so serve
// must not block. The caller must call Close.
func (lim *Limiter) NewBacklog(c BacklogConfig, serve func(*Conn)) *Backlog {
	b := &Backlog{limiter: lim, config: c, done: make(chan struct{}), paced: map[string]bool{}}
	b.changed.L = &b.mu
	go b.run(serve)
	return b
}

// Push takes ownership of raw, and does not block. If the Backlog is full, Push closes a connection from the client,
// subnet and address that have the most.
func (b *Backlog) Push(raw net.Conn) {
	lim, address := b.limiter, addressOf(raw.RemoteAddr())
	key := lim.subnetKeyOf(raw.RemoteAddr())
	path := []string{lim.clientOf(key), key.flow(), clientnet.Network(address).String()}
	b.mu.Lock()
	defer b.mu.Unlock()
	if free := lim.limits.Total - int(lim.open.Load()); b.waiting.Len() >= b.config.Size+free {
		b.rejectWaitingLocked(b.waiting.Victim(path, connectionCost, rand.IntN))
	}
	item := b.waiting.Push(path, connectionCost, acceptedConn{Conn: raw, client: path[0], at: time.Now()})
	lim.limits.Buffers.Add(budgetedItem{b, item})
	if b.closed {
		b.rejectWaitingLocked(item)
	}
	b.changed.Broadcast()
}

// rejectWaitingLocked does nothing if item no longer waits.
func (b *Backlog) rejectWaitingLocked(item *fairqueue.Item[string, acceptedConn]) {
	if wasWaiting := b.waiting.Remove(item); !wasWaiting {
		return
	}
	b.limiter.limits.Buffers.Remove(budgetedItem{b, item})
	b.limiter.reject(item.Value.Conn)
}

// Close closes the waiting connections. It returns after the last call of serve, within Limits.MinAge and a rest.
func (b *Backlog) Close() {
	b.mu.Lock()
	b.closed = true
	for b.waiting.Len() > 0 {
		b.rejectWaitingLocked(b.waiting.Next())
	}
	b.changed.Broadcast()
	b.mu.Unlock()
	<-b.done
}

func (b *Backlog) run(serve func(*Conn)) {
	defer close(b.done)
	checkpoint := fairqueue.NewCostCheckpoint(b.limiter.limits.Yield)
	for accepted, ok := b.next(); ok; accepted, ok = b.next() {
		if time.Since(accepted.at) > b.config.Timeout && socket.HasPeerClosed(accepted.Conn) {
			b.limiter.reject(accepted.Conn)
			continue
		}
		conn := b.limiter.Add(accepted.Conn)
		if conn == nil {
			continue
		}
		serve(conn)
		if !conn.isProxy() {
			b.paceClientOf(accepted)
			checkpoint(connectionCost)
		}
	}
}

// next waits for a connection. It returns false after Close.
func (b *Backlog) next() (acceptedConn, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for !b.closed {
		item := b.waiting.NextInGroup(func(client string) bool { return !b.paced[client] })
		if item != nil {
			b.waiting.Serve(item)
			b.limiter.limits.Buffers.Remove(budgetedItem{b, item})
			return item.Value, true
		}
		b.changed.Wait()
	}
	return acceptedConn{}, false
}
