package redis

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// waitOverhead covers the queue entry for one key of a blocked client.
	waitOverhead = 192
	// readOverhead is the same for XREAD, where a key may need a readerGroup of its own.
	readOverhead = 512
	// probeTimeout is how long a woken client's socket is read to detect a disconnect before the pop.
	probeTimeout = 200 * time.Microsecond
)

// errRequeue makes a blocked RESP3 client leave the wait queues while its pub/sub messages are written, so that it
// cannot stall other blocked clients.
var errRequeue = errors.New("messages are pending")

// blockingPop implements BLPOP and its relatives outside MULTI.
func (c *conn) blockingPop(r request) {
	if err := c.limitArguments(r, maxBlockingArguments); err != nil {
		c.rejectCommand(r, err)
		return
	}
	keys := r.keys()
	if len(keys) == 0 {
		c.enqueueCommand(r) // the command reports its own syntax errors
		return
	}
	if r.command.data.Keys.Last == 2 { // the second key is a destination
		keys = keys[:1]
	}
	if !c.account.reserve(len(keys)*waitOverhead, essential) {
		c.rejectCommand(r, resp.ErrBuffersFull)
		return
	}
	defer c.account.release(r.held + len(keys)*waitOverhead)
	w := &popWaiter{waiter: c.newWaiter(r.command.data.Awaits, keys)}
	// Parsing a timeout can take a millisecond. An attempt pays for that in the application's slots, so it comes first.
	setDeadline := sync.OnceFunc(func() {
		timeout, _ := r.command.data.Timeout(r.args) // the attempt has validated it
		w.setTimeout(timeout)
	})
	var reply keyspace.Reply
	err := errRequeue
	for errors.Is(err, errRequeue) {
		c.flush()
		if !c.canSendReplies() {
			return
		}
		c.noteBlockingCommand(r)
		reply, err = c.awaitPop(contract.Command{DB: c.client.db, Name: r.command.name, Args: r.args}, w, setDeadline)
	}
	c.withReplyMemoryReserved(reply.Size(), func() { c.sendReply(r, reply, err) })
}

func (c *conn) newWaiter(valueType keyspace.Type, keys []string) *waiter {
	w := &waiter{transport: &c.transport, began: time.Now()}
	c.inTurnIfMany(len(keys), func() {
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			w.keys = append(w.keys, blockingKey{c.client.db, key, valueType})
		}
	})
	return w
}

// setTimeout counts from the start of the command; 0 = none.
func (w *waiter) setTimeout(timeout time.Duration) {
	if timeout > 0 {
		w.deadline = w.began.Add(timeout)
	}
}

// awaitPop tries the pop at the start, after each signal and at the deadline. It calls setDeadline after an attempt
// has found nothing.
func (c *conn) awaitPop(pop contract.Command, w *popWaiter, setDeadline func()) (keyspace.Reply, error) {
	queues := &c.ensureKeyspaceEventHub().waiters
	c.inTurnIfMany(len(w.keys), func() { queues.addWaiter(w) })
	defer queues.removeWaiter(w)
	defer c.setBlocked(false)
	if queues.isBehindBlockedWaiter(w) {
		// catch up first: this node may not have applied a push that should go to a client that blocked earlier
		if err := c.ensureKeyspaceEventHub().registry.readBarrier(c.requestContext(), c.keyspace); err != nil {
			return keyspace.Reply{}, err
		}
	}
	queues.waitForEarlierWaiters(c.requestContext(), w, c.awaitIOTurnInCrowd)
	for {
		w.signaled.Store(false)
		began := time.Now()
		replies, err := runTransaction(c.requestContext(), c.keyspace, pop)
		w.foundNothing = err == nil && replies[0].IsNull()
		if err == nil && !w.foundNothing {
			return replies[0], nil
		}
		if c.client.blocked && errors.Is(err, keyspace.ErrWrongType) {
			err = c.wrongTypeErrorIfUnblocked(c.requestContext(), w.waiter)
		}
		if err != nil {
			return keyspace.Reply{}, err
		}
		setDeadline()
		if wasLast := !w.deadline.IsZero() && !began.Before(w.deadline); wasLast {
			return keyspace.Reply{Kind: keyspace.KindNullArray}, nil
		}
		queues.markWaiterBlocked(w)
		c.setBlocked(true)
		if err := c.awaitRetrySignal(w.waiter); err != nil {
			return keyspace.Reply{}, err
		}
	}
}

// wrongTypeErrorIfUnblocked decides whether a blocked client receives a WRONGTYPE error or keeps waiting (nil). As in
// Redis, only a key of the awaited type unblocks the client; the error then concerns another key, such as BLMOVE's
// destination.
func (c *conn) wrongTypeErrorIfUnblocked(ctx context.Context, w *waiter) error {
	var commands []contract.Command
	for _, key := range w.keys {
		commands = append(commands, contract.Command{DB: key.db, Name: "type", Args: []string{key.name}})
	}
	types, err := runTransaction(ctx, c.keyspace, commands...)
	awaited := func(r keyspace.Reply) bool { return r.Str == w.keys[0].valueType.String() }
	if slices.ContainsFunc(types, awaited) && !w.signaled.Load() {
		return keyspace.ErrWrongType
	}
	return err
}

// awaitRetrySignal blocks until a key may have changed or the deadline has passed. Meanwhile it buffers the client's
// input, because a disconnect can be detected only after all earlier input has been read.
func (c *conn) awaitRetrySignal(w *waiter) error {
	t, scratch := &c.transport, make([]byte, smallChunk)
	takeTurn := sync.OnceFunc(c.awaitIOTurnInCrowd) // one write or deadline can wake the whole crowd
	for !c.shouldStopBlocking() {
		deadline, due := w.deadline, w.signaled.Load() || deadlinePassed(w.deadline)
		if due {
			takeTurn()
			t.woken.Store(false)
			deadline = time.Now().Add(probeTimeout)
		} else if c.subscriber != nil && c.subscriber.backlog.Load() > 0 {
			return errRequeue
		}
		chunks := t.ahead.Len()
		if !t.readAhead(scratch, deadline) {
			return resp.ErrBuffersFull
		}
		hasInput := t.ahead.Len() > chunks
		if hasInput || t.readErr != nil {
			c.awaitIOTurnInCrowd()
		}
		if due && !hasInput && !c.shouldStopBlocking() {
			return nil
		}
	}
	return contract.ErrStopping() // closes the connection without a reply
}

func (c *conn) setBlocked(blocked bool) {
	if blocked == c.client.blocked {
		return
	}
	c.updateClientInfo(func(i *clientInfo) { i.blocked = blocked })
	if blocked {
		c.app.blocked.Add(1)
	} else {
		c.app.blocked.Add(-1)
	}
}
