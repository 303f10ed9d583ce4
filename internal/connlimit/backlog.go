package connlimit

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// admissionCost is the cost of every connection in a Backlog. All count alike, so the value is arbitrary.
const admissionCost = time.Millisecond

// Backlog holds accepted connections while Limiter.Add waits for Limits.MinAge, and adds them in turn by subnet and
// address. In the kernel's listen backlog, a new client would wait behind a whole flood. Its methods are safe for
// concurrent use.
type Backlog struct {
	limiter *Limiter
	size    int
	done    chan struct{} // closed when the goroutine has ended

	mu      sync.Mutex
	changed sync.Cond // signaled by Push and Close
	waiting fairqueue.Queue[netip.Addr, net.Conn]
	closed  bool
}

// NewBacklog returns a Backlog for size connections, at least 1. Its goroutine calls serve with each connection that
// the Limiter admits, so serve must not block. The caller must call Close.
func (lim *Limiter) NewBacklog(size int, serve func(*Conn)) *Backlog {
	b := &Backlog{limiter: lim, size: size, done: make(chan struct{})}
	b.changed.L = &b.mu
	go b.run(serve)
	return b
}

// Push takes ownership of raw, and does not block. If the Backlog is full, Push closes a connection from the subnet and
// address that have the most.
func (b *Backlog) Push(raw net.Conn) {
	address := addressOf(raw.RemoteAddr())
	path := []netip.Addr{clientnet.Subnet(address), clientnet.Network(address)}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting.Len() >= b.size {
		b.rejectLocked(b.waiting.Victim(path, admissionCost, rand.IntN))
	}
	item := b.waiting.Push(path, admissionCost, raw)
	if b.closed {
		b.rejectLocked(item)
	}
	b.changed.Broadcast()
}

func (b *Backlog) rejectLocked(item *fairqueue.Item[netip.Addr, net.Conn]) {
	b.waiting.Remove(item)
	b.limiter.rejected.Add(1)
	_ = item.Value.Close()
}

// Close closes the waiting connections. It returns after the last call of serve, within Limits.MinAge.
func (b *Backlog) Close() {
	b.mu.Lock()
	b.closed = true
	for b.waiting.Len() > 0 {
		b.rejectLocked(b.waiting.Next())
	}
	b.changed.Broadcast()
	b.mu.Unlock()
	<-b.done
}

func (b *Backlog) run(serve func(*Conn)) {
	defer close(b.done)
	for raw := b.next(); raw != nil; raw = b.next() {
		if conn := b.limiter.Add(raw); conn != nil {
			serve(conn)
		}
	}
}

// next waits for a connection. It returns nil after Close.
func (b *Backlog) next() net.Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.waiting.Len() == 0 {
		if b.closed {
			return nil
		}
		b.changed.Wait()
	}
	item := b.waiting.Next()
	b.waiting.Serve(item)
	return item.Value
}
