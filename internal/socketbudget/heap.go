package socketbudget

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// recentAge is how long a connection is among its owner's last to be evicted, after it was opened or touched. A TLS
// handshake or a reply makes any connection large for a moment, and a flood can have the same owner as a new client.
const recentAge = 500 * time.Millisecond

// HeapBudget bounds the memory that connections hold in the process: their stacks and buffers. That memory cannot be
// measured, so each connection charges an estimate to its Account. It is safe for concurrent use.
type HeapBudget struct {
	budget *Budget
	bytes  atomic.Int64 // of all open accounts
}

// NewHeap returns a HeapBudget without connections. maxBytes returns the current limit for all of them together.
func NewHeap(maxBytes func() int64, logger *slog.Logger) *HeapBudget {
	h := &HeapBudget{budget: New(maxBytes, logger)}
	h.budget.upperBound = func() (int64, bool) { return h.Bytes(), true }
	h.budget.message = "closing Redis or Sentinel connections, because they take more memory than the data leaves"
	return h
}

// Bytes returns the sum of all open accounts.
func (h *HeapBudget) Bytes() int64 { return h.bytes.Load() }

// Evicted returns the number of connections that the HeapBudget has evicted.
func (h *HeapBudget) Evicted() uint64 { return h.budget.Evicted() }

// Run enforces the limit until ctx is done, as Budget.Run does.
func (h *HeapBudget) Run(ctx context.Context) { h.budget.Run(ctx) }

// Open returns an empty Account for c, which the caller must close. A nil HeapBudget returns a nil Account.
func (h *HeapBudget) Open(c Evictable) *Account {
	if h == nil {
		return nil
	}
	a := &Account{heap: h, conn: c, usedAt: time.Now()}
	h.budget.Add(accountConn{a.conn, a})
	return a
}

// Account is the estimated memory of one connection. Its methods are safe for concurrent use, do not block, and do
// nothing for a nil Account.
type Account struct {
	heap *HeapBudget
	conn Evictable

	mu       sync.Mutex
	bytes    int64
	usedAt   time.Time
	isClosed bool
}

// Charge adds bytes, which are negative for memory that was freed. It does nothing after Close.
func (a *Account) Charge(bytes int64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isClosed {
		a.bytes += bytes
		a.heap.bytes.Add(bytes)
	}
}

// Touch records that the connection has work in progress, so that its owner's idle connections are evicted before it.
func (a *Account) Touch() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.usedAt = time.Now()
}

// Close releases all that was charged. Further calls have no effect.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.heap.budget.Remove(accountConn{a.conn, a})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.heap.bytes.Add(-a.bytes)
	a.bytes = 0
	a.isClosed = true
}

// accountConn is an Account as a Conn.
type accountConn struct {
	Evictable
	account *Account
}

// BufferedBytes implements Conn.
func (c accountConn) BufferedBytes() int64 {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	return c.account.bytes
}

// isRecent reports whether c is the connection of an Account that was opened or touched within recentAge.
func isRecent(c Conn) bool {
	charged, hasAccount := c.(accountConn)
	if !hasAccount {
		return false
	}
	charged.account.mu.Lock()
	defer charged.account.mu.Unlock()
	return time.Since(charged.account.usedAt) < recentAge
}
