package connlimit

import (
	"net"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
)

// The connections of a Limiter and of its Backlog count towards Limits.Buffers.

// limitReceiveBuffer applies Limits.ReceiveBufferBytes.
func (lim *Limiter) limitReceiveBuffer(raw net.Conn) {
	tcp, ok := raw.(interface{ SetReadBuffer(bytes int) error })
	if ok && lim.limits.ReceiveBufferBytes > 0 {
		_ = tcp.SetReadBuffer(lim.limits.ReceiveBufferBytes) // fails only if the connection is closed
	}
}

// bufferOwnerOf is clientOf, except that all subnets without a recent valid key count as one. Otherwise a flood from
// many allocations would hold less in each than an ordinary client does.
func (lim *Limiter) bufferOwnerOf(k subnetKey) string {
	if lim.sharedAllocation(k).IsValid() {
		return "unauthenticated"
	}
	return lim.clientOf(k)
}

// budgetedConn is a Conn as a socketbudget.Conn.
type budgetedConn struct{ conn *Conn }

// BufferedBytes implements socketbudget.Conn.
func (b budgetedConn) BufferedBytes() int64 {
	if unsent := b.conn.unsent.Load(); unsent != nil {
		return unsent.BufferedBytes()
	}
	return socket.BufferedBytes(b.conn.Conn)
}

// Owner implements socketbudget.Conn.
func (b budgetedConn) Owner() string {
	if b.conn.pinned.Load() {
		return *b.conn.flow.Load()
	}
	return b.conn.limiter.bufferOwnerOf(*b.conn.key.Load())
}

// Evict implements socketbudget.Conn.
func (b budgetedConn) Evict() { b.conn.abort() }

// budgetedItem is a connection in a Backlog as a socketbudget.Conn.
type budgetedItem struct {
	backlog *Backlog
	item    *fairqueue.Item[string, acceptedConn]
}

// BufferedBytes implements socketbudget.Conn.
func (b budgetedItem) BufferedBytes() int64 { return socket.BufferedBytes(b.item.Value.Conn) }

// Owner implements socketbudget.Conn.
func (b budgetedItem) Owner() string {
	lim := b.backlog.limiter
	return lim.bufferOwnerOf(lim.subnetKeyOf(b.item.Value.RemoteAddr()))
}

// Evict implements socketbudget.Conn. It spares a connection that has left the Backlog.
func (b budgetedItem) Evict() {
	b.backlog.mu.Lock()
	defer b.backlog.mu.Unlock()
	b.backlog.rejectWaitingLocked(b.item)
}
