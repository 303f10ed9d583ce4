package redis

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

func handshakeCommands() []commandSpec {
	const always = beforeAuth | whileSubscribed | notQueued
	return []commandSpec{
		{name: "auth", arity: -2, flags: beforeAuth | notInMulti | hasCredentials, run: (*conn).handleAuth},
		{name: "hello", arity: -1, flags: beforeAuth | notInMulti | hasCredentials, run: (*conn).handleHello},
		{name: "quit", arity: -1, flags: always, run: (*conn).handleQuit},
		{name: "reset", arity: 1, flags: always, run: (*conn).handleReset},
		{name: "select", arity: 2, run: (*conn).selectDatabase},
		{name: "ping", arity: -1, flags: whileSubscribed, run: (*conn).handlePing},
		{name: "echo", arity: 2, run: (*conn).handlePing},
	}
}

const errHelloAuth keyspace.Error = "NOAUTH HELLO must be called with the client already authenticated, otherwise " +
	"the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol " +
	"version at the same time"

type credentials struct {
	user string
	key  session.Key
}

// handleHello implements HELLO [2|3 [AUTH user key] [SETNAME name]].
func (c *conn) handleHello(r request) (keyspace.Reply, error) {
	h := resp.Hello{Protocol: c.client.protocol, ClientName: c.client.name}
	err := h.Parse(r.args)
	if err == nil && h.Login != nil {
		err = c.login(*h.Login)
	}
	if err == nil && c.keyspace == nil {
		err = errHelloAuth
	}
	if err != nil {
		return keyspace.Reply{}, err
	}
	c.updateClientInfo(func(i *clientInfo) { i.protocol, i.name = h.Protocol, h.ClientName })
	return h.Reply(c.id, "standalone"), nil
}

func (c *conn) handleAuth(r request) (keyspace.Reply, error) {
	l, err := resp.ParseAuth(r.args)
	if err == nil {
		err = c.login(l)
	}
	return keyspace.OK(), err
}

func (c *conn) login(l resp.Login) error {
	user := l.User
	key, err := session.ParseKey(l.Password)
	if c.keyspace != nil && c.credentials == (credentials{user, key}) {
		return nil // phpredis repeats AUTH whenever it reuses a connection
	}
	var opened contract.Keyspace
	if err == nil {
		opened, err = c.server.service.OpenKeyspace(c.requestContext(), contract.Call{Key: key, Address: c.address}, user)
	}
	c.awaitIOTurn() // no effect at the first login, which the accept queue has paced
	switch session.CodeOf(err) {
	case "":
		watching := c.watches.held > 0 || c.watches.failed
		c.forceLogout()
		c.watches.failed = watching
		c.keyspace = opened
		c.credentials = credentials{user, key}
		c.failedLogins = 0
		c.app = c.server.getOrCreateApplicationState(opened.Application())
		c.app.addConn(c)
		c.turnFlow = c.app.name
		c.account.assignToApp(c.app)
		c.in.Authenticated = true
		c.claimShare()
	case session.CodeUnauthenticated, session.CodeForbidden, session.CodeInvalid:
		c.failedLogins++
		c.closing = c.failedLogins >= resp.MaxLoginAttempts
		c.server.metrics.authFailures.Inc()
		if skipped, ok := c.server.authFailureLog.allow(); ok {
			c.server.config.Logger.LogAttrs(c.ctx, slog.LevelWarn, "an application has a key that is not valid",
				slog.String("client_ip", c.address.String()), slog.Uint64("others_since_last_line", skipped))
		}
		return resp.ErrWrongPass
	}
	return err
}

// forceLogout deauthenticates the connection without a request from the client. A subscriber or monitor would not
// notice that, so its connection is closed. So is any connection during a restore: its key may be valid afterwards, but
// client libraries send AUTH only on a new connection.
func (c *conn) forceLogout() {
	restoring := c.keyspace != nil && c.keyspace.Restoring()
	c.closing = c.closing || c.subscriber != nil || c.monitor != nil || restoring
	c.logout()
}

// logout deauthenticates the connection and releases all its state that is tied to the application.
func (c *conn) logout() {
	if c.keyspace == nil {
		return
	}
	c.endTransaction()
	c.dropSubscriptions()
	c.stopMonitoring()
	c.app.removeConn(c)
	c.server.shares.remove(c.app.name, c)
	c.keyspace = nil
	c.app = nil
	c.in.Authenticated = false
	c.loginBy = time.Now().Add(c.server.config.LoginTimeout)
}

func (c *conn) handleQuit(request) (keyspace.Reply, error) {
	c.closing = true
	return keyspace.OK(), nil
}

func (c *conn) handleReset(request) (keyspace.Reply, error) {
	c.logout()
	c.updateClientInfo(func(i *clientInfo) {
		i.protocol = 2
		i.db = 0
		i.name = ""
	})
	return keyspace.Status("RESET"), nil
}

func parseDatabase(arg string) (int, error) {
	db, err := keyspace.ParseInt(arg)
	if err == nil && (db < 0 || db >= keyspace.Databases) {
		err = keyspace.ErrDatabase
	}
	return int(db), err
}

func (c *conn) selectDatabase(r request) (keyspace.Reply, error) {
	db, err := parseDatabase(r.args[0])
	if err == nil {
		c.updateClientInfo(func(i *clientInfo) { i.db = db })
	}
	return keyspace.OK(), err
}

// handlePing implements PING and ECHO, which need no transaction and therefore no quorum.
func (c *conn) handlePing(r request) (keyspace.Reply, error) {
	reply, err := keyspace.Lookup("ping").Run(nil, r.args)
	if c.subscriber != nil && !c.out.RESP3 {
		reply = keyspace.Array(bulkReplies("pong", append(r.args, "")[0])...)
	}
	return reply, err
}

// logLimiter keeps unauthenticated peers from filling the log.
type logLimiter struct {
	nextMS  atomic.Int64
	skipped atomic.Uint64
}

const logInterval = 10 * time.Second

// allow permits one line per logInterval, and returns the number of lines that were skipped before it.
func (l *logLimiter) allow() (skipped uint64, ok bool) {
	now, next := time.Now().UnixMilli(), l.nextMS.Load()
	if now < next || !l.nextMS.CompareAndSwap(next, now+logInterval.Milliseconds()) {
		l.skipped.Add(1)
		return 0, false
	}
	return l.skipped.Swap(0), true
}
