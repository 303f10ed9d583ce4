package sentinel

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
	"github.com/hydrastore/hydrastore/session"
)

// writeTimeout limits a write to a client that does not read. Reads have no timeout, because subscribers stay silent.
const writeTimeout = 10 * time.Second

// conn is a client connection. One goroutine executes its commands, and another delivers its messages.
type conn struct {
	server      *Server
	id          int64
	raw         *connlimit.Conn
	socket      net.Conn       // raw, or TLS over it
	pending     chan []message // for deliverMessages
	commands    int            // so far; used only by the goroutine that executes them
	protectedBy string         // likewise; the application in whose share the connection is, or ""

	mu            sync.Mutex // held during a command or a delivery
	out           resp.Writer
	protocol      int64
	subscriptions []subscription
	authenticated bool
	failedLogins  int
	closing       bool // no further command is executed
}

func newConn(s *Server, raw *connlimit.Conn) *conn {
	c := &conn{
		server: s, id: s.lastID.Add(1), raw: raw, socket: raw, pending: make(chan []message, maxPendingAnnouncements),
		protocol: 2,
	}
	if s.tls != nil {
		c.socket = tlslimit.Server(raw, s.tls, raw)
	}
	c.out.To = c
	return c
}

// newReader returns a parser with the limits of the Redis port before AUTH: 16 words and 4 KiB for each command.
func newReader(source io.Reader) *resp.Reader {
	return &resp.Reader{
		In: bufio.NewReaderSize(source, resp.BufferSize), MaxBytes: resp.BufferSize, Reserve: func(int) bool { return true },
	}
}

func (c *conn) serve() {
	done := make(chan struct{})
	defer close(done)
	defer c.server.handshakes.ObserveClosed(c.socket)
	defer c.socket.Close()
	defer c.unprotect()
	c.server.running.Go(func() { c.deliverMessages(done) })
	for in, open := newReader(c.socket), true; open; {
		f, err := in.Next()
		if _, malformed := errors.AsType[resp.ProtocolError](err); err != nil && !malformed {
			return
		}
		open = c.paceClient() && c.handleFrame(f, errors.Join(err, f.Rejected))
	}
}

// A client without a key may send commandBurst commands at once; discovery needs about five. Then it may send one
// command every keylessInterval.
const (
	commandBurst    = 32
	keylessInterval = 50 * time.Millisecond
)

// paceClient precedes each command. It returns false if the connection was closed meanwhile. The commands of a burst
// take turns, too: thousands of connections can each send one.
func (c *conn) paceClient() (open bool) {
	c.commands++
	if c.commands > commandBurst && !c.authenticated { // only this goroutine writes it
		c.server.sleep(keylessInterval)
	}
	c.raw.AwaitRequestTurn()
	return c.raw.Context().Err() == nil
}

// handleFrame replies to a command, or to the error of parsing it. It returns false if the connection must close.
func (c *conn) handleFrame(f resp.Frame, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing = err != nil; !c.closing {
		err = c.execute(resp.LowerName(f.Words[0]), f.Words[1:])
	}
	if err != nil {
		c.out.WriteReply(keyspace.ErrorReply(err))
	}
	c.raw.SetInUse(true)
	c.raw.SetInUse(c.protectedBy != "") // any other connection stays evictable, but is now the most recently used
	c.out.Flush()
	return !c.closing
}

// Write implements io.Writer for c.out. An error closes the connection.
func (c *conn) Write(p []byte) (int, error) {
	c.raw.SetWriteDeadline(time.Now().Add(writeTimeout))
	n, err := c.socket.Write(p)
	if err != nil {
		c.abort()
	}
	return n, err
}

// abort closes the connection without blocking. Any goroutine may call it.
func (c *conn) abort() { _ = c.raw.Close() }

// login accepts the key of any application. It grants nothing but that application's shares of the port.
func (c *conn) login(l resp.Login) error {
	key, err := session.ParseKey(l.Password)
	var opened contract.Keyspace
	if err == nil {
		call := contract.Call{Key: key}
		if tcp, ok := c.raw.RemoteAddr().(*net.TCPAddr); ok {
			call.Address = tcp.AddrPort().Addr().Unmap()
		}
		opened, err = c.server.node.OpenKeyspace(c.raw.Context(), call, l.User)
	}
	switch session.CodeOf(err) {
	case "":
		c.authenticated, c.failedLogins = true, 0
		c.raw.SetOwner(opened.Application().Name)
		c.protect(opened.Application().Name)
	case session.CodeUnauthenticated, session.CodeForbidden, session.CodeInvalid:
		c.failedLogins++
		c.closing = c.failedLogins >= resp.MaxLoginAttempts
		c.server.metrics.authFailures.Inc()
		return resp.ErrWrongPass
	default: // without a reply, so that the client asks its next Sentinel
		c.closing = true
		c.abort()
	}
	return err
}
