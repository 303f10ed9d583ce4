package redis

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
)

// conn is a client connection. Its fields belong to its goroutine unless noted.
type conn struct {
	server    *Server
	id        int64
	address   netip.Addr
	createdAt time.Time
	account   memoryAccount
	transport transport
	dismissed atomic.Bool  // set by dismiss
	lastUse   atomic.Int64 // when input last arrived, as a time.Duration since the server's start
	// retainedBytes bounds the spans of the heap that its arguments keep in use. Any goroutine may read it.
	retainedBytes atomic.Int64
	in            resp.Reader
	out           resp.Writer

	ctx                context.Context // see requestContext
	cancel             context.CancelFunc
	loginBy, commandBy time.Time
	closing            bool // no further command is executed
	shed               shedInput
	pipelines          bool // further input has been waiting behind a rejection

	keyspace     contract.Keyspace       // nil before AUTH
	app          *sharedApplicationState // nil before AUTH
	credentials  credentials
	failedLogins int
	keyless      keylessInput

	turnFlow    string // the application of the last AUTH, whose turns the connection also takes after RESET
	parsed      int    // commands since the last read
	releaseTurn func() // nil outside a turn; see beginTurn
	written     int    // bytes since the last turn; see chargeOutput
	batch       pipelineBatch
	pipeline    pipeline
	multi       *multiState // nil outside MULTI
	watches     watchedKeys
	subscribing subscriptionBatch
	subscriber  *subscriber // nil without subscriptions
	monitor     *monitor    // nil before MONITOR

	mu     sync.Mutex // guards client; the connection's own goroutine may read it without the lock
	client clientInfo
}

func newConn(s *Server, raw *connlimit.Conn) *conn {
	now := time.Now()
	c := &conn{
		server: s, id: s.lastID.Add(1), createdAt: now, account: memoryAccount{budget: &s.budget},
		ctx: s.ctx, cancel: func() {}, loginBy: now.Add(s.config.LoginTimeout), client: clientInfo{protocol: 2},
	}
	if tcp, ok := raw.RemoteAddr().(*net.TCPAddr); ok {
		c.address = tcp.AddrPort().Addr().Unmap()
	}
	c.transport = transport{raw: raw, socket: raw, account: &c.account, writeTimeout: s.config.WriteTimeout}
	if s.tls != nil {
		c.transport.socket = tlslimit.Server(raw, s.tls, raw)
	}
	c.in = resp.Reader{
		In: bufio.NewReaderSize(c, resp.BufferSize), Reserve: c.reserveCommandBytes, MaxBytes: s.config.MaxCommandBytes,
	}
	c.out = resp.Writer{To: c}
	return c
}

func (c *conn) serve() {
	defer c.close()
	for c.canSendReplies() && !c.transport.expired.Load() {
		f, err := c.in.Next()
		if err != nil {
			if _, malformed := errors.AsType[resp.ProtocolError](err); malformed {
				c.flushSubscriptionBatch()
				c.rejectCommand(request{}, err)
			}
			break
		}
		c.commandBy = time.Time{}
		c.shed.recordFrame(f)
		c.dispatch(f)
		c.countKeylessCommand()
		c.noteCommand()
		c.noteRetainedBytes()
	}
	c.flush()
	if c.keyspace != nil {
		c.logWriteTimeout()
		c.logout()
		c.transport.lingerBeforeClose()
	}
}

// logWriteTimeout names the application if its connection ends because it did not read.
func (c *conn) logWriteTimeout() {
	if !errors.Is(c.transport.writeErr, os.ErrDeadlineExceeded) {
		return
	}
	c.server.slowReaderLog.Log(c.server.config.Logger, slog.LevelWarn, c.app.name,
		"closing a Redis connection, because its client does not read the replies in time",
		slog.String("application", c.app.name), slog.String("client_ip", c.address.String()))
}

// The limits before AUTH. A command costs a parse and a reply, and can have two bytes. An empty line costs a parse.
const (
	maxKeylessCommands = 32
	maxKeylessBytes    = 16 << 10
)

// keylessInput is what a connection has received since its last command with a key.
type keylessInput struct{ commands, bytes int }

func (c *conn) countKeylessCommand() {
	if c.keyspace != nil {
		c.keyless = keylessInput{}
		return
	}
	c.keyless.commands++
	if c.keyless.commands >= maxKeylessCommands {
		c.executeBatch()
		c.closing = true
	}
}

func (c *conn) close() {
	if cause := recover(); cause != nil {
		c.server.config.Logger.LogAttrs(c.ctx, slog.LevelError, "panic in a Redis connection; closing it",
			slog.String("cause", fmt.Sprintf("%v\n%s", cause, debug.Stack())))
	}
	c.endTurn()
	c.logout()
	c.cancel()
	c.account.release(c.account.usedBytes())
	c.transport.socket.Close()
	c.server.handshakes.ObserveClosed(c.transport.socket)
}

// dismiss makes the connection close after the replies to the commands that have arrived. Any goroutine may call it.
func (c *conn) dismiss() {
	if !c.dismissed.Swap(true) {
		c.transport.interruptRead()
	}
}

// evictionGrace is how long an evicted connection still begins commands that have arrived.
const evictionGrace = time.Second

// evict is dismiss for a connection whose resources are needed. Its client cannot delay the end by more than
// evictionGrace, the command in progress and twice lingerTimeout, however slowly it reads.
func (c *conn) evict() {
	c.dismiss()
	time.AfterFunc(evictionGrace, c.transport.expire)
}

func (c *conn) markUsed() { c.lastUse.Store(int64(time.Since(c.server.startedAt))) }

func (c *conn) canSendReplies() bool { return !c.closing && c.transport.writeErr == nil }

// shouldStopBlocking reports whether the connection must close instead of waiting.
func (c *conn) shouldStopBlocking() bool {
	return !c.canSendReplies() || c.transport.readErr != nil || c.server.draining.Load() || c.dismissed.Load()
}

// flush executes the batch, and sends all replies and messages.
func (c *conn) flush() {
	c.flushSubscriptionBatch()
	c.executeBatch()
	c.deliverMessages()
	c.deliverMonitorLines()
	c.out.Flush()
}

// Read implements io.Reader for the RESP parser.
func (c *conn) Read(p []byte) (int, error) {
	if c.keyspace == nil && c.keyless.bytes >= maxKeylessBytes {
		return 0, net.ErrClosed
	}
	n, err := c.flushAndRead(p)
	c.keyless.bytes += n
	c.pipeline.current.bytes += n
	if c.app != nil {
		c.app.inputBytes.Add(int64(n))
	}
	c.noteRead(n)
	return n, err
}

// flushAndRead replies to all complete commands before it waits for more input.
func (c *conn) flushAndRead(p []byte) (int, error) {
	if n := c.transport.consumeReadAheadBuffer(p); n > 0 {
		return n, nil
	}
	c.flush()
	c.noteRetainedBytes()
	if !c.hasUnparsedInput() {
		c.pipeline.endPart()
	}
	c.pauseIfShed()
	for deadline := c.readDeadline(); c.transport.ahead.Len() > 0 || !c.shouldStopBlocking(); c.flush() {
		if n := c.transport.read(p, deadline); n > 0 {
			c.markUsed()
			if err := c.server.service.AwaitState(c.transport.raw.Context()); err != nil {
				return 0, net.ErrClosed // without a reply, so that the client tries another node
			}
			return n, nil
		}
		if deadlinePassed(deadline) {
			return 0, os.ErrDeadlineExceeded
		}
	}
	return 0, net.ErrClosed
}

func deadlinePassed(deadline time.Time) bool {
	return !deadline.IsZero() && !time.Now().Before(deadline)
}

func (c *conn) readDeadline() time.Time {
	switch config := &c.server.config; {
	case c.keyspace == nil:
		return c.loginBy
	case c.in.InCommand:
		if c.commandBy.IsZero() {
			c.commandBy = time.Now().Add(config.ReadTimeout)
		}
		return c.commandBy
	case config.IdleTimeout > 0 && c.subscriber == nil && c.monitor == nil:
		return time.Now().Add(config.IdleTimeout)
	}
	return time.Time{}
}

// reserveCommandBytes reserves memory for a part of an incoming command. If necessary it first frees memory by
// executing the pending batch and sending its replies.
func (c *conn) reserveCommandBytes(bytes int) bool {
	if c.account.reserve(bytes, essential) {
		return true
	}
	c.executeBatch()
	c.out.Flush()
	return c.account.reserve(bytes, essential)
}

// requestContext returns a context with the timeout for a service call. Consecutive calls share a context, to avoid one
// timer per call. It ends when the node closes the connection, because an evicted one no longer counts towards any
// limit.
func (c *conn) requestContext() context.Context {
	timeout := c.server.config.RequestTimeout
	if deadline, ok := c.ctx.Deadline(); !ok || time.Until(deadline) < timeout*9/10 {
		c.cancel()
		c.ctx, c.cancel = context.WithTimeout(contract.WithDelivery(c.transport.raw.Context()), timeout)
	}
	return c.ctx
}
