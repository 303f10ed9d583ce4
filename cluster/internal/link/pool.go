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

// maxPooledConns is the number of pooledConn entries at which those without an open connection are dropped.
const maxPooledConns = 1024

// poolKey identifies a shared connection. Calls that expect different nodes never share one.
type poolKey struct {
	to      Peer
	purpose ConnPurpose
	bulk    bool
}

// pooledConn holds at most one connection and runs at most one dial at a time.
type pooledConn struct {
	link *Link
	key  poolKey

	mu       sync.Mutex
	conn     *clientConn
	attempt  *dialAttempt // in progress
	failure  error        // of the last attempt
	failedAt time.Time    // zero unless the last attempt failed
}

// dialAttempt is one dial, shared by all callers that wait for the same pooledConn.
type dialAttempt struct {
	done chan struct{} // closed when conn and err are set
	conn *clientConn
	err  error
}

// maxBulkDialWait is how long a large call waits for its own connection if the one for small calls is open. It allows
// for a handshake over 50 ms of round-trip time.
const maxBulkDialWait = 250 * time.Millisecond

// connFor returns a live connection for a call. Large calls fall back on the connection for small ones, which is seldom
// idle, and so outlives an expired certificate or a failure of DNS.
func (l *Link) connFor(ctx context.Context, key poolKey) (*clientConn, error) {
	own := l.pooledConnFor(key)
	if !key.bulk {
		return own.getOrDial(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, maxBulkDialWait)
	defer cancel()
	if conn, err := own.getOrDial(limited); err == nil {
		return conn, nil
	}
	key.bulk = false
	if conn := l.pooledConnFor(key).liveConn(); conn != nil {
		return conn, nil
	}
	return own.getOrDial(ctx)
}

// EnsureConnected returns nil if small calls to a peer have an open connection. It dials if they have none.
func (l *Link) EnsureConnected(ctx context.Context, to Peer, p ConnPurpose) error {
	_, err := l.pooledConnFor(poolKey{to: to, purpose: p}).getOrDial(ctx)
	return err
}

// pooledConnFor returns the pooledConn for key, creating it if necessary.
func (l *Link) pooledConnFor(key poolKey) *pooledConn {
	l.poolMu.Lock()
	defer l.poolMu.Unlock()
	if p := l.pool[key]; p != nil {
		return p
	}
	if len(l.pool) >= maxPooledConns {
		l.dropUnusedConns()
	}
	p := &pooledConn{link: l, key: key}
	l.pool[key] = p
	return p
}

// dropUnusedConns drops the pooledConn entries that have no open connection. The caller holds poolMu.
func (l *Link) dropUnusedConns() {
	for key, p := range l.pool {
		if p.isUnused() {
			delete(l.pool, key)
		}
	}
}

func (p *pooledConn) isUnused() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conn == nil && p.attempt == nil
}

// liveConn returns nil unless a connection is open for calls.
func (p *pooledConn) liveConn() *clientConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == nil || !p.conn.isAlive() {
		return nil
	}
	return p.conn
}

// getOrDial returns a live connection, dialing if necessary. Within DialBackoff of a failed dial it returns that error
// immediately.
func (p *pooledConn) getOrDial(ctx context.Context) (*clientConn, error) {
	p.mu.Lock()
	if p.conn != nil && p.conn.isAlive() {
		defer p.mu.Unlock()
		return p.conn, nil
	}
	if p.attempt == nil {
		if !p.failedAt.IsZero() && time.Since(p.failedAt) < p.link.cfg.DialBackoff {
			defer p.mu.Unlock()
			return nil, p.failure
		}
		p.attempt = &dialAttempt{done: make(chan struct{})}
		if err := p.link.goBackground(p.dial); err != nil {
			p.attempt = nil
			p.mu.Unlock()
			return nil, err
		}
	}
	a := p.attempt
	p.mu.Unlock()
	select {
	case <-a.done:
		return a.conn, a.err
	case <-ctx.Done():
		return nil, fmt.Errorf("dial %s: %w", p.key.to.Addr, ctx.Err())
	}
}

// dial opens the shared connection. It uses the Link's context, because the caller that started the dial may cancel
// while others still wait.
func (p *pooledConn) dial() {
	conn, err := p.link.dialClientConn(p.link.ctx, p.key)
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.attempt
	p.attempt = nil
	a.conn, a.err = conn, err
	p.failure, p.failedAt = err, time.Time{}
	if err != nil {
		p.failedAt = time.Now()
	} else {
		p.conn = conn
		conn.start(func() { p.drop(conn) })
	}
	close(a.done)
}

// drop clears p's reference to conn, which has closed.
func (p *pooledConn) drop(conn *clientConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == conn {
		p.conn = nil
	}
}

// dialClientConn connects, runs the handshake and prepares the connection for calls.
func (l *Link) dialClientConn(ctx context.Context, key poolKey) (*clientConn, error) {
	c, err := l.connect(ctx, key.to, key.purpose, l.cfg.DialTimeout)
	if err != nil {
		return nil, err
	}
	return newClientConn(l, newFramedConn(c.conn, c.counted), c.remote), nil
}
