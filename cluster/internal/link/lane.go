package link

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// bulkBytes is the payload size above which calls use a second connection, so that a vote or a read index never waits
// behind a large batch.
const bulkBytes = 16 << 10

// maxLanes is the number of pooledPeerConn entries at which those without an open connection are dropped.
const maxLanes = 1024

// pooledPeerConnKey identifies a shared connection. Calls that expect different nodes never share one.
type pooledPeerConnKey struct {
	to      Peer
	purpose ConnPurpose
	bulk    bool
}

// pooledPeerConn holds at most one connection and runs at most one dial at a time.
type pooledPeerConn struct {
	link *Link
	key  pooledPeerConnKey

	mu       sync.Mutex
	conn     *clientConn
	attempt  *dialAttempt // in progress
	failure  error        // of the last attempt
	failedAt time.Time    // zero unless the last attempt failed
}

// dialAttempt is one dial, shared by all callers that wait for the same pooledPeerConn.
type dialAttempt struct {
	done chan struct{} // closed when conn and err are set
	conn *clientConn
	err  error
}

// pooledPeerConnFor returns the pooledPeerConn for key, creating it if necessary.
func (l *Link) pooledPeerConnFor(key pooledPeerConnKey) *pooledPeerConn {
	l.lanesMu.Lock()
	defer l.lanesMu.Unlock()
	if n := l.lanes[key]; n != nil {
		return n
	}
	if len(l.lanes) >= maxLanes {
		l.dropUnusedConns()
	}
	n := &pooledPeerConn{link: l, key: key}
	l.lanes[key] = n
	return n
}

// dropUnusedConns drops the pooledPeerConn entries that have no open connection. The caller holds lanesMu.
func (l *Link) dropUnusedConns() {
	for key, n := range l.lanes {
		if n.isUnused() {
			delete(l.lanes, key)
		}
	}
}

func (n *pooledPeerConn) isUnused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.conn == nil && n.attempt == nil
}

// getOrDial returns a live connection, dialing if necessary. Within DialBackoff of a failed dial it returns that error
// immediately.
func (n *pooledPeerConn) getOrDial(ctx context.Context) (*clientConn, error) {
	n.mu.Lock()
	if n.conn != nil && n.conn.isAlive() {
		defer n.mu.Unlock()
		return n.conn, nil
	}
	if n.attempt == nil {
		if !n.failedAt.IsZero() && time.Since(n.failedAt) < n.link.cfg.DialBackoff {
			defer n.mu.Unlock()
			return nil, n.failure
		}
		n.attempt = &dialAttempt{done: make(chan struct{})}
		if err := n.link.goBackground(n.dial); err != nil {
			n.attempt = nil
			n.mu.Unlock()
			return nil, err
		}
	}
	a := n.attempt
	n.mu.Unlock()
	select {
	case <-a.done:
		return a.conn, a.err
	case <-ctx.Done():
		return nil, fmt.Errorf("dial %s: %w", n.key.to.Addr, ctx.Err())
	}
}

// dial opens the shared connection. It uses the Link's context, because the caller that started the dial may cancel
// while others still wait.
func (n *pooledPeerConn) dial() {
	conn, err := n.link.dialClientConn(n.link.ctx, n.key)
	n.mu.Lock()
	defer n.mu.Unlock()
	a := n.attempt
	n.attempt = nil
	a.conn, a.err = conn, err
	n.failure, n.failedAt = err, time.Time{}
	if err != nil {
		n.failedAt = time.Now()
	} else {
		n.conn = conn
		conn.start(func() { n.drop(conn) })
	}
	close(a.done)
}

// drop clears n's reference to conn, which has closed.
func (n *pooledPeerConn) drop(conn *clientConn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conn == conn {
		n.conn = nil
	}
}

// dialClientConn connects, runs the handshake and prepares the connection for calls.
func (l *Link) dialClientConn(ctx context.Context, key pooledPeerConnKey) (*clientConn, error) {
	c, err := l.connect(ctx, key.to, key.purpose, l.cfg.DialTimeout)
	if err != nil {
		return nil, err
	}
	return newClientConn(l, newFramedConn(c.conn, c.tracked), c.remote), nil
}
