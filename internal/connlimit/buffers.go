package connlimit

import (
	"net"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

// The connections of a Limiter and of its Backlog count towards Limits.Buffers.

// limitReceiveBuffer applies Limits.ReceiveBufferBytes.
func (lim *Limiter) limitReceiveBuffer(raw net.Conn) {
	tcp, ok := raw.(interface{ SetReadBuffer(bytes int) error })
	if ok && lim.limits.ReceiveBufferBytes > 0 {
		_ = tcp.SetReadBuffer(lim.limits.ReceiveBufferBytes) // fails only if the connection is closed
	}
}

// unauthenticated is the name and the group of the clients without a key.
const unauthenticated = "unauthenticated"

// bufferOwnerOf is clientOf, except that all subnets without a recent valid key count as one. Otherwise a flood from
// many allocations would hold less in each than an ordinary client does.
//
// With Limits.HasOwners, all subnets divide one share. An application would otherwise get a second one by not
// authenticating.
func (lim *Limiter) bufferOwnerOf(k subnetKey) socketbudget.Owner {
	switch {
	case lim.sharedAllocation(k).IsValid():
		return socketbudget.Owner{Name: unauthenticated, Group: unauthenticated}
	case lim.limits.HasOwners:
		return socketbudget.Owner{Name: lim.clientOf(k), Group: unauthenticated}
	}
	return socketbudget.Owner{Name: lim.clientOf(k)}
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
func (b budgetedConn) Owner() socketbudget.Owner {
	if owner := b.conn.owner.Load(); owner != nil {
		return socketbudget.Owner{Name: *owner}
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
func (b budgetedItem) Owner() socketbudget.Owner {
	lim := b.backlog.limiter
	return lim.bufferOwnerOf(lim.subnetKeyOf(b.item.Value.RemoteAddr()))
}

// Evict implements socketbudget.Conn. It spares a connection that has left the Backlog.
func (b budgetedItem) Evict() {
	b.backlog.mu.Lock()
	defer b.backlog.mu.Unlock()
	b.backlog.rejectWaitingLocked(b.item)
}
