package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socket"
)

// acceptBackoff is the wait after a failed accept (out of file descriptors, for one).
const acceptBackoff = 50 * time.Millisecond

// listen opens the port if others can dial it.
func (l *Link) listen() error {
	if l.cfg.Listen == "" {
		return nil
	}
	lc := net.ListenConfig{KeepAliveConfig: keepAlive()}
	listener, err := lc.Listen(l.ctx, "tcp", l.cfg.Listen)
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

// stopListening closes the port, if one is open.
func (l *Link) stopListening() error {
	if l.listener == nil {
		return nil
	}
	return l.listener.Close()
}

// acceptLoop takes connections until Close.
func (l *Link) acceptLoop() {
	for {
		raw, err := l.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			l.quiet.Log(l.cfg.Logger, slog.LevelError, "accept",
				"the peer port takes no connections, so other nodes cannot reach this one; trying again", "error", err)
			select {
			case <-time.After(acceptBackoff):
			case <-l.ctx.Done():
			}
			continue
		}
		l.admitConn(raw)
	}
}

// admitConn starts the handshake of an accepted connection. When there are too many, a peer that has not proved itself
// makes room.
func (l *Link) admitConn(raw net.Conn) {
	limited := l.accepted.Add(socket.New(raw))
	if limited == nil {
		l.counters.handshakesRefused.Add(1)
		l.logRefused(raw.RemoteAddr(), Identity{}, errTooManyConns)
		return
	}
	tracked, err := l.conns.add(limited, &l.counters)
	if err != nil { // the Link is closing
		limited.Close()
		return
	}
	if err := l.spawn(func() { l.serveConn(limited, tracked) }); err != nil {
		tracked.Close()
	}
}

// serveConn shakes hands and then runs the connection's purpose.
func (l *Link) serveConn(limited *connlimit.Conn, tracked *trackedConn) {
	conn, from, purpose, err := l.welcome(tracked)
	if err != nil {
		tracked.Close() // err is what matters
		l.counters.handshakesRefused.Add(1)
		l.logRefused(tracked.RemoteAddr(), from, err)
		return
	}
	limited.SetInUse(true)
	if purpose != PurposeRaft {
		l.serveCalls(newServer(l, newWire(conn, tracked), from, purpose))
		return
	}
	if !l.streams.offer(conn) {
		tracked.Close() // the dialer tries again
		l.logRefused(tracked.RemoteAddr(), from, errors.New("raft takes no connections now"))
	}
}

// welcome runs TLS and the acceptor's side of the handshake.
func (l *Link) welcome(tracked *trackedConn) (net.Conn, Identity, Purpose, error) {
	conn, err := l.secure(l.ctx, tracked, false)
	if err != nil {
		return nil, Identity{}, 0, err
	}
	g, err := l.newGreeting(conn)
	if err != nil {
		return nil, Identity{}, 0, err
	}
	from, purpose, err := g.accept()
	return conn, from, purpose, l.certs.explain(err)
}

// serveCalls runs s until its connection ends and Close cannot miss it.
func (l *Link) serveCalls(s *server) {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		s.tracked.Close() // Close closes it as well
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
			"another node sent what this release cannot read, so the connection was closed: compare their versions",
			"peer",
			s.tracked.RemoteAddr().String(),
			"peer_id",
			s.from.NodeID,
			"error",
			s.err,
		)
	}
}

// logRefused writes why a peer was turned away, now and then for each kind of reason. Port probes that say nothing and
// connections lost on the way are no news.
func (l *Link) logRefused(remote net.Addr, from Identity, err error) {
	if l.ctx.Err() != nil || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed) {
		return
	}
	var refused *refusedError
	if errors.As(err, &refused) && refused.refusal == refusedUnborn {
		l.quiet.Log(l.cfg.Logger, slog.LevelInfo, "accepted: "+kindOf(err),
			"another node called before both are in one cluster, as is usual while a node joins",
			"peer", remote.String(), "peer_id", from.NodeID, "cause", err)
		return
	}
	l.quiet.Log(l.cfg.Logger, slog.LevelWarn, "accepted: "+kindOf(err),
		"a connection to the peer port was refused; if it came from a node of this cluster, correct that node",
		"peer", remote.String(), "peer_id", from.NodeID, "error", err)
}

// logRefusedBy writes why a peer turned this node away.
func (l *Link) logRefusedBy(addr string, p Purpose, err error) {
	l.quiet.Log(l.cfg.Logger, slog.LevelWarn, "dialled "+addr+": "+kindOf(err),
		"no connection to another node: one of the two refused the other",
		"peer", addr, "purpose", p.String(), "error", err)
}

// kindOf names the kind of a failed handshake. It has nothing of the error's text, which can hold what strangers send.
func kindOf(err error) string {
	var refused *refusedError
	if errors.As(err, &refused) {
		return fmt.Sprint("refusal ", refused.refusal)
	}
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		err = inner
	}
	return fmt.Sprintf("%T", err)
}
