package redis

import (
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// A blocked reader waits out a temporary failure, such as an election. If it got the error, it would send "$" again and
// miss entries, and some libraries would retry without a pause.
const (
	// readRetryInterval is the pause after a temporary failure.
	readRetryInterval = 100 * time.Millisecond
	// maxReadOutage is how long failures are hidden from a reader. Then it should try another node.
	maxReadOutage = 30 * time.Second
	// readGrace is how far the last attempt may exceed the timeout of BLOCK. BullMQ reconnects after one second.
	readGrace = 500 * time.Millisecond
)

// streamRead is an XREAD BLOCK in progress.
type streamRead struct {
	*waiter
	command      contract.Command
	started      bool      // an attempt has found nothing, and has resolved each "$" of the command
	failingSince time.Time // the start of the first of consecutive failed attempts; zero = none
}

// blockingRead implements XREAD outside MULTI.
func (c *conn) blockingRead(r request) {
	timeout, err := r.command.data.Timeout(r.args)
	if err != nil {
		c.enqueueCommand(r) // it does not block, or reports its own syntax error
		return
	}
	if err := c.limitArguments(r, maxBlockingArguments); err != nil {
		c.rejectCommand(r, err)
		return
	}
	keys := r.keys()
	if !c.account.reserve(len(keys)*readOverhead, essential) {
		c.rejectCommand(r, resp.ErrBuffersFull)
		return
	}
	defer c.account.release(r.held + len(keys)*readOverhead)
	c.flush()
	if !c.canSendReplies() {
		return
	}
	c.noteBlockingCommand(r)
	w := c.newWaiter(keyspace.TypeStream, keys)
	w.setTimeout(timeout)
	reply, err := c.awaitEntries(&streamRead{
		waiter:  w,
		command: contract.Command{DB: c.client.db, Name: r.command.name, Args: r.args},
	})
	c.withReplyMemoryReserved(reply.Size(), func() { c.sendReply(r, reply, err) })
}

// awaitEntries tries the read at the start, after each signal or temporary failure, and at the deadline.
func (c *conn) awaitEntries(read *streamRead) (keyspace.Reply, error) {
	readers := &c.ensureKeyspaceEventHub().readers
	var remove func()
	c.inTurnIfMany(len(read.keys), func() { remove = readers.add(read.waiter) })
	defer remove()
	defer c.setBlocked(false)
	null := keyspace.Reply{Kind: keyspace.KindNullArray}
	for {
		read.signaled.Store(false)
		began, last := time.Now(), deadlinePassed(read.deadline)
		reply, err := c.tryRead(read)
		wait := read.waiter
		switch {
		case isTemporary(err): // a read goes through the log if it finds an expired key, so its outcome can be unknown
			if read.started && deadlinePassed(read.deadline) {
				return null, nil
			}
			if !read.outlastsFailure(began, c.server.config.RequestTimeout) {
				return null, err
			}
			wait = &waiter{deadline: time.Now().Add(readRetryInterval)}
		case err != nil, !reply.IsNull():
			return reply, err
		case last:
			return null, nil
		default:
			read.failingSince = time.Time{}
		}
		c.setBlocked(true)
		if err := c.awaitRetrySignal(wait); errors.Is(err, errRequeue) {
			c.flush()
		} else if err != nil {
			return null, err
		}
	}
}

// tryRead returns null if there is nothing to reply yet.
func (c *conn) tryRead(read *streamRead) (keyspace.Reply, error) {
	ctx := c.requestContext()
	if read.started && !read.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, read.deadline.Add(readGrace))
		defer cancel()
	}
	replies, err := runTransaction(ctx, c.keyspace, read.command)
	if read.started && errors.Is(err, keyspace.ErrWrongType) {
		return keyspace.Reply{}, c.wrongTypeErrorIfUnblocked(ctx, read.waiter)
	}
	if err != nil {
		return keyspace.Reply{}, err
	}
	if !read.started && replies[0].IsNull() {
		read.command.Args = keyspace.ResolveLastIDs(read.command.Args, replies[0])
		read.started = true
	}
	return replies[0], nil
}

// outlastsFailure records a failed attempt, and reports whether to try again. A reader that has never seen the streams
// cannot reply null at its deadline. It gets the error then, but no sooner than a command without BLOCK would time out.
func (r *streamRead) outlastsFailure(began time.Time, requestTimeout time.Duration) bool {
	if r.failingSince.IsZero() {
		r.failingSince = began
	}
	if deadlinePassed(r.deadline) {
		return time.Since(r.failingSince) < requestTimeout
	}
	return time.Since(r.failingSince) < maxReadOutage
}
