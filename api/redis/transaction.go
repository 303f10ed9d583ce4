package redis

import (
	"strings"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

func transactionCommands() []command {
	return []command{
		{name: "multi", arity: 1, flags: notQueued | batched, handle: (*conn).beginMulti},
		{name: "exec", arity: 1, flags: notQueued | batched, handle: (*conn).exec},
		{name: "discard", arity: 1, flags: notQueued, run: (*conn).discard},
		{name: "watch", arity: -2, flags: notQueued, run: (*conn).watch},
		{name: "unwatch", arity: 1, run: (*conn).unwatch},
	}
}

// multi is an open MULTI block.
type multi struct {
	queued []request
	held   int
	failed bool // a command was rejected
}

// watches are the conditions of the next EXEC.
type watches struct {
	keys   []session.Watch
	held   int
	failed bool // EXEC must not run without a condition that the client requested
}

// watchOverhead covers a session.Watch with a hashed key.
const watchOverhead = 128

func (c *conn) beginMulti(r request) {
	if c.multi != nil {
		c.respond(r, keyspace.Reply{}, keyspace.Error("ERR MULTI calls can not be nested"))
		return
	}
	c.multi = &multi{}
	c.respond(r, keyspace.OK(), nil)
}

func (c *conn) queue(r request) {
	switch {
	case c.multi.failed:
		c.account.release(r.held)
	case r.held == 0: // see resp.Reader.admit
		c.reject(r, resp.ErrBuffersFull)
		return
	default:
		c.multi.queued = append(c.multi.queued, r)
		c.multi.held += r.held
	}
	c.respond(request{}, keyspace.Status("QUEUED"), nil)
}

// reject responds to a command that was neither executed nor queued, and fails the transaction that it belongs to.
func (c *conn) reject(r request, err error) {
	switch {
	case c.keyspace == nil:
	case r.command != nil && r.command.name == "exec":
		c.endTransaction()
		err = keyspace.Error("EXECABORT Transaction discarded because of: " + strings.TrimPrefix(err.Error(), "ERR "))
	case c.multi != nil:
		c.account.release(c.multi.held)
		c.multi = &multi{failed: true}
	case r.command != nil && r.command.name == "watch" && !strings.HasPrefix(err.Error(), "ERR "):
		c.watches.failed = true
	}
	c.respond(r, keyspace.Reply{}, err)
}

func (c *conn) exec(r request) {
	if c.multi == nil {
		c.respond(r, keyspace.Reply{}, keyspace.Error("ERR EXEC without MULTI"))
		return
	}
	if c.multi.failed || c.watches.failed {
		c.endTransaction()
		c.respond(r, keyspace.Reply{}, keyspace.Error("EXECABORT Transaction discarded because of previous errors."))
		return
	}
	queued, t := c.multi.queued, session.Transaction{Watches: c.watches.keys}
	r.held += c.multi.held + c.watches.held
	c.multi, c.watches = nil, watches{}
	db, local := c.client.db, false
	for i := range queued {
		q := &queued[i]
		t.Commands = q.appendCommands(t.Commands, db)
		local = local || q.command.run != nil
		if q.command.name == "select" {
			if selected, err := parseDatabase(q.args[0]); err == nil {
				db = selected
			}
		}
	}
	c.addJob(job{request: r, kind: jobExec, queued: queued}, t)
	if local {
		c.executeBatch()
	}
}

func (c *conn) discard(request) (keyspace.Reply, error) {
	if c.multi == nil {
		return keyspace.Reply{}, keyspace.Error("ERR DISCARD without MULTI")
	}
	c.endTransaction()
	return keyspace.OK(), nil
}

func (c *conn) endTransaction() {
	if c.multi != nil {
		c.account.release(c.multi.held)
	}
	c.account.release(c.watches.held)
	c.multi, c.watches = nil, watches{}
}

func (c *conn) watch(r request) (keyspace.Reply, error) {
	if c.multi != nil {
		return keyspace.Reply{}, keyspace.Error("ERR WATCH inside MULTI is not allowed")
	}
	size := r.held + len(r.args)*watchOverhead
	if !c.account.reserve(size, essential) {
		c.watches.failed = true
		return keyspace.Reply{}, resp.ErrBuffersFull
	}
	c.watches.held += size
	keys, err := c.keyspace.Watch(c.requestContext(), c.client.db, r.args)
	c.watches.keys = append(c.watches.keys, keys...)
	c.watches.failed = c.watches.failed || err != nil
	return keyspace.OK(), err
}

func (c *conn) unwatch(request) (keyspace.Reply, error) {
	c.endTransaction()
	return keyspace.OK(), nil
}
