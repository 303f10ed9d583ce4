package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hydrastore/hydrastore/internal/socket"
)

// keepAliveConfig detects a vanished peer on an idle Raft stream within 30 s. RPC connections use pings instead.
func keepAliveConfig() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
}

// dialTCP is the default Config.Dial. Go disables Nagle's algorithm by default.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAliveConfig()}
	return d.DialContext(ctx, "tcp", addr)
}

// authenticatedConn is a connection after its handshake.
type authenticatedConn struct {
	conn    net.Conn
	counted *byteCountingConn
	remote  Identity
}

// connect dials within timeout and runs the handshake. A rejection is both logged and returned, because heartbeats and
// retries discard their errors and the operator must see it on both sides.
func (l *Link) connect(ctx context.Context, to Peer, p ConnPurpose, timeout time.Duration) (authenticatedConn, error) {
	l.counters.dials.Add(1)
	c, err := l.tryConnect(ctx, to, p, timeout)
	if err != nil {
		l.counters.dialErrors.Add(1)
		if isHandshakeRejection(err) {
			l.logOutboundRejection(to.Addr, p, err)
		}
		err = fmt.Errorf("dial %s: %w", to.Addr, err)
	}
	return c, err
}

func (l *Link) tryConnect(
	ctx context.Context, to Peer, p ConnPurpose, timeout time.Duration,
) (authenticatedConn, error) {
	dialCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := l.cfg.Dial(dialCtx, to.Addr)
	if err != nil {
		return authenticatedConn{}, err
	}
	counted, err := l.conns.add(socket.New(raw), &l.counters)
	if err != nil {
		return authenticatedConn{}, errors.Join(err, raw.Close())
	}
	c, err := l.clientHandshake(ctx, counted, to, p)
	if err != nil {
		counted.Close() // err takes precedence
		return authenticatedConn{}, err
	}
	return c, nil
}

// clientHandshake runs TLS and the dialer's side of the handshake.
func (l *Link) clientHandshake(
	ctx context.Context, counted *byteCountingConn, to Peer, p ConnPurpose,
) (authenticatedConn, error) {
	conn := tls.Client(counted, l.certs.tlsConfig())
	if err := l.tlsHandshake(ctx, conn); err != nil {
		return authenticatedConn{}, err
	}
	g, err := l.newHandshake(conn)
	if err != nil {
		return authenticatedConn{}, err
	}
	remote, err := g.runAsDialer(p, to.NodeID)
	if err != nil {
		return authenticatedConn{}, l.certs.explainError(err)
	}
	return authenticatedConn{conn: conn, counted: counted, remote: remote}, nil
}
