package redis

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func transactionCommands() []commandSpec {
	return []commandSpec{
		{name: "multi", arity: 1, flags: notQueued | batched, handle: (*conn).beginMulti},
		{name: "exec", arity: 1, flags: notQueued | batched, handle: (*conn).handleExec},
		{name: "discard", arity: 1, flags: notQueued, run: (*conn).handleDiscard},
		{name: "watch", arity: -2, flags: notQueued | takesKeys, run: (*conn).handleWatch},
		{name: "unwatch", arity: 1, run: (*conn).handleUnwatch},
	}
}

// multiState is an open MULTI block.
type multiState struct {
	queued []request
	words  int // of those
	held   int
	failed bool // a command was rejected
	shed   bool // one of them only because of load
	// switches includes those of the commands that were rejected, or dropped after a rejection.
	switches switchKinds
}

// watchedKeys holds the keys that the client has passed to WATCH, which the next EXEC checks.
type watchedKeys struct {
	keys   []contract.WatchedKey
	held   int
	failed bool // a WATCH failed, so the next EXEC must not run
	// retryable has the keys of the only failed WATCH, while that is the last command. Libraries repeat it after LOADING.
	retryable []string
}

// watchOverhead is the memory charged per watched key: the size of its record, including a key hash.
const watchOverhead = 128

func (c *conn) beginMulti(r request) {
	if c.multi != nil {
		c.enqueueReadyReply(r, keyspace.Reply{}, keyspace.Error("ERR MULTI calls can not be nested"))
		return
	}
	c.multi = &multiState{}
	c.enqueueReadyReply(r, keyspace.OK(), nil)
}

func (c *conn) queueInMulti(r request) {
	c.multi.switches |= switchKindsOf(r)
	switch {
	case c.multi.failed:
		c.account.release(r.held)
	case r.held == 0: // see resp.Reader.reserveArgumentMemory
		c.rejectCommand(r, resp.ErrBuffersFull)
		return
	default:
		c.multi.queued = append(c.multi.queued, r)
		c.multi.words += len(r.words)
		c.multi.held += r.held
	}
	c.enqueueReadyReply(request{}, keyspace.Status("QUEUED"), nil)
}

// rejectCommand sends the error for a command that was neither executed nor queued. Inside MULTI, it also makes the
// transaction fail.
func (c *conn) rejectCommand(r request, err error) {
	switch {
	case c.keyspace == nil:
	case r.command != nil && r.command.name == "exec":
		c.abortTransaction(isDueToLoad(err))
		err = keyspace.Error("EXECABORT Transaction discarded because of: " + strings.TrimPrefix(err.Error(), "ERR "))
	case c.multi != nil:
		c.account.release(c.multi.held)
		c.multi = &multiState{
			failed: true, shed: c.multi.shed || isDueToLoad(err), switches: c.multi.switches | switchKindsOf(r),
		}
	case r.command != nil && r.command.name == "watch" && !strings.HasPrefix(err.Error(), "ERR "):
		c.watches.failed = true
	}
	c.watches.retryable = nil
	c.pipeline.recordSwitches(err, r)
	r.rejected = true
	c.enqueueReadyReply(r, keyspace.Reply{}, err)
}

func (c *conn) handleExec(r request) {
	if c.multi == nil {
		c.enqueueReadyReply(r, keyspace.Reply{}, keyspace.Error("ERR EXEC without MULTI"))
		return
	}
	if c.multi.failed || c.watches.failed {
		c.abortTransaction(c.multi.shed || c.watches.failed)
		c.enqueueReadyReply(r, keyspace.Reply{},
			keyspace.Error("EXECABORT Transaction discarded because of previous errors."))
		return
	}
	queued, t := c.multi.queued, contract.Transaction{Watches: c.watches.keys}
	r.held += c.multi.held + c.watches.held
	c.multi, c.watches = nil, watchedKeys{}
	db, local := c.client.db, false
	for i := range queued {
		q := &queued[i]
		c.feedMonitors(*q, db)
		t.Commands = q.appendKeyspaceCommands(t.Commands, db)
		local = local || q.command.run != nil
		if q.command.name == "select" {
			if selected, err := parseDatabase(q.args[0]); err == nil {
				db = selected
			}
		}
	}
	c.feedMonitors(r, db)
	c.addPendingReply(pendingReply{request: r, kind: replyOfExec, queued: queued}, t)
	if local {
		c.executeBatch()
	}
}

func (c *conn) handleDiscard(request) (keyspace.Reply, error) {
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
	c.multi, c.watches = nil, watchedKeys{}
}

// abortTransaction is endTransaction for an EXEC that runs nothing. isShed means that Redis would have run it.
func (c *conn) abortTransaction(isShed bool) {
	if c.multi != nil && isShed {
		c.pipeline.recordAbortedSwitches(c.multi.switches)
	}
	c.endTransaction()
}

func (c *conn) handleWatch(r request) (keyspace.Reply, error) {
	if c.multi != nil {
		return keyspace.Reply{}, keyspace.Error("ERR WATCH inside MULTI is not allowed")
	}
	if slices.Equal(c.watches.retryable, r.args) {
		c.watches.failed = false
	}
	c.watches.retryable = nil
	size := r.held + len(r.args)*watchOverhead
	if !c.account.reserve(size, essential) {
		c.watches.failed = true
		return keyspace.Reply{}, resp.ErrBuffersFull
	}
	c.watches.held += size
	keys, err := c.keyspace.Watch(c.requestContext(), c.client.db, r.args)
	c.watches.keys = append(c.watches.keys, keys...)
	if isTemporary(err) && !c.watches.failed {
		c.watches.retryable = r.args
	}
	c.watches.failed = c.watches.failed || err != nil
	return keyspace.OK(), err
}

func (c *conn) handleUnwatch(request) (keyspace.Reply, error) {
	c.endTransaction()
	return keyspace.OK(), nil
}
