package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
)

// acceptBackoff is the delay after a failed accept, for example when out of file descriptors.
const acceptBackoff = 50 * time.Millisecond

// listen opens the port, if one is configured. It requires an address that peers can dial.
func (l *Link) listen() error {
	if l.cfg.Listen == "" {
		return nil
	}
	listener, err := l.bind()
	if err != nil {
		return err
	}
	if a := listener.Addr().(*net.TCPAddr); a.IP.IsUnspecified() && l.cfg.Advertise == "" {
		return errors.Join(fmt.Errorf("listening on %s: other nodes need an address to dial, set the advertised one", a),
			listener.Close())
	}
	l.listener, l.addr = listener, l.cfg.Advertise
	if l.addr == "" {
		l.addr = listener.Addr().String()
	}
	return nil
}

// bind returns the configured listener, or a new one.
func (l *Link) bind() (net.Listener, error) {
	if l.cfg.Listener != nil {
		return l.cfg.Listener, nil
	}
	lc := net.ListenConfig{KeepAliveConfig: keepAliveConfig()}
	return lc.Listen(l.ctx, "tcp", l.cfg.Listen)
}

// stopListening closes the port, if one is open.
func (l *Link) stopListening() error {
	if l.listener == nil {
		return nil
	}
	return l.listener.Close()
}

// acceptLoop accepts connections until Close.
func (l *Link) acceptLoop() {
	for {
		raw, err := l.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			l.logLimit.Log(l.cfg.Logger, slog.LevelError, "accept",
				"cannot accept connections on the peer port, so other nodes cannot reach this one; retrying", "error", err)
			select {
			case <-time.After(acceptBackoff):
			case <-l.ctx.Done():
			}
			continue
		}
		l.startInboundHandshake(raw)
	}
}

// startInboundHandshake starts the handshake of an accepted connection. At the limit, it evicts an unauthenticated
// connection.
func (l *Link) startInboundHandshake(raw net.Conn) {
	limited := l.accepted.Add(socket.New(raw))
	if limited == nil {
		l.counters.handshakesRejected.Add(1)
		l.logInboundRejection(raw.RemoteAddr(), Identity{}, errTooManyConns)
		return
	}
	counted, err := l.conns.add(limited, &l.counters)
	if err != nil { // the Link is closing
		limited.Close()
		return
	}
	if err := l.goBackground(func() { l.serveConn(limited, counted) }); err != nil {
		counted.Close()
	}
}

// serveConn runs the handshake and then serves the connection according to its purpose.
func (l *Link) serveConn(limited *connlimit.Conn, counted *byteCountingConn) {
	conn := tlslimit.Server(counted, l.certs.tlsConfig(), signingScheduler{limited})
	from, purpose, err := l.serverHandshake(conn)
	if err != nil {
		counted.Close() // err takes precedence
		l.counters.handshakesRejected.Add(1)
		l.logInboundRejection(counted.RemoteAddr(), from, err)
		return
	}
	limited.SetInUse(true)
	limited.MarkAuthenticated(from.NodeID)
	if purpose != PurposeRaft {
		l.serveCalls(newServerConn(l, newFramedConn(conn, counted), from, purpose))
		return
	}
	if !l.streams.enqueueConn(conn) {
		counted.Close() // the dialer tries again
		l.logInboundRejection(counted.RemoteAddr(), from, errors.New("raft is not accepting connections"))
	}
}

// serverHandshake runs TLS and the acceptor's side of the handshake.
func (l *Link) serverHandshake(conn *tls.Conn) (Identity, ConnPurpose, error) {
	if err := l.tlsHandshake(l.ctx, conn); err != nil {
		return Identity{}, 0, err
	}
	g, err := l.newHandshake(conn)
	if err != nil {
		return Identity{}, 0, err
	}
	from, purpose, err := g.runAsAcceptor()
	return from, purpose, l.certs.explainError(err)
}

// serveCalls registers s so that Close can find it, and runs it until its connection closes.
func (l *Link) serveCalls(s *serverConn) {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		s.counted.Close() // Close closes it as well
		return
	}
	l.servers[s] = struct{}{}
	l.mu.Unlock()
	s.serve()
	l.mu.Lock()
	delete(l.servers, s)
	l.mu.Unlock()
	if errors.Is(s.err, errFrame) {
		l.cfg.Logger.Warn(
			"closed a peer connection after a malformed frame: compare the nodes' versions",
			"peer",
			s.counted.RemoteAddr().String(),
			"peer_id",
			s.from.NodeID,
			"error",
			s.err,
		)
	}
}

// logInboundRejection logs why a peer was rejected, rate-limited per kind of reason. It ignores port scans and lost
// connections.
func (l *Link) logInboundRejection(remote net.Addr, from Identity, err error) {
	if l.ctx.Err() != nil || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed) {
		return
	}
	var rejected *handshakeRejectedError
	if errors.As(err, &rejected) && rejected.reason == rejectNotJoined {
		l.logLimit.Log(l.cfg.Logger, slog.LevelInfo, "accepted: "+handshakeErrorKind(err),
			"a node connected before both were in the same cluster, which is normal during a join",
			"peer", remote.String(), "peer_id", from.NodeID, "cause", err)
		return
	}
	l.logLimit.Log(l.cfg.Logger, slog.LevelWarn, "accepted: "+handshakeErrorKind(err),
		"rejected a connection to the peer port; if it came from a node of this cluster, correct that node",
		"peer", remote.String(), "peer_id", from.NodeID, "error", err)
}

// logOutboundRejection logs why the handshake with a dialed peer was rejected.
func (l *Link) logOutboundRejection(addr string, p ConnPurpose, err error) {
	l.logLimit.Log(l.cfg.Logger, slog.LevelWarn, "dialed "+addr+": "+handshakeErrorKind(err),
		"cannot connect to another node: the handshake was rejected",
		"peer", addr, "purpose", p.String(), "error", err)
}

// handshakeErrorKind classifies a handshake error for rate limiting. It omits the error text, which the peer can
// influence.
func handshakeErrorKind(err error) string {
	if rejected, ok := errors.AsType[*handshakeRejectedError](err); ok {
		return fmt.Sprint("rejection ", rejected.reason)
	}
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		err = inner
	}
	return fmt.Sprintf("%T", err)
}
