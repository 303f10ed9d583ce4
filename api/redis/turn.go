package redis

import (
	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// longPipeline is the number of commands in one read from which a connection parses in turns.
	longPipeline = 16
	// manyArguments is the number of keys or channels from which a command indexes them in a turn. It is an estimate.
	manyArguments = 32
	// crowd is the number of an application's connections above which each read takes a turn. A shorter pipeline may
	// never wait otherwise, for example if all its commands are rejected.
	crowd = 128
)

// newParseSlots returns the semaphore for parsing long pipelines. One application gets all processors but one.
//
// Two bytes can be a command, so a full socket buffer is milliseconds of work. Without turns, thousands of connections
// would do that work at once, and the goroutines of Raft and of all other clients would wait behind them.
func newParseSlots() *fairqueue.Semaphore {
	return fairqueue.NewProcessorSemaphore("pipelines")
}

// noteRead takes a turn for a well-filled buffer, which may hold nothing but empty lines, and for the short reads and
// disconnects of a crowd. Larger reads go straight into a value, and need no parsing.
func (c *conn) noteRead(bytes int) {
	c.parsed = 0
	switch {
	case bytes > resp.BufferSize:
	case bytes > resp.BufferSize/2:
		c.beginTurn()
	case c.releaseTurn == nil:
		c.awaitIOTurnInCrowd()
	}
}

// awaitIOTurnInCrowd assumes a crowd after RESET, because no application counts such connections.
func (c *conn) awaitIOTurnInCrowd() {
	if c.app == nil || c.app.connectionCount() > crowd {
		c.awaitIOTurn()
	}
}

// noteCommand takes a turn for the rest of a long pipeline.
func (c *conn) noteCommand() {
	c.parsed++
	if c.parsed >= longPipeline {
		c.beginTurn()
	}
}

// inTurnIfMany runs work on that many arguments, which must not wait for a client or the cluster. A client can complete
// hundreds of large commands at once, long after their parsing.
func (c *conn) inTurnIfMany(arguments int, work func()) {
	if arguments >= manyArguments {
		c.beginTurn()
		defer c.endTurn()
	}
	work()
}

// beginTurn waits for a slot. The wait rejects nothing: it only leaves the commands unread. The connection must call
// endTurn before anything that can block.
func (c *conn) beginTurn() {
	if c.releaseTurn != nil || c.turnFlow == "" {
		return
	}
	release, err := c.server.parseSlots.Acquire(c.transport.raw.Context(), c.turnFlow)
	if err != nil { // the node has closed the connection, which no longer counts towards any limit
		c.closing = true
		return
	}
	c.releaseTurn = release
}

func (c *conn) endTurn() {
	if c.releaseTurn != nil {
		c.releaseTurn()
		c.releaseTurn = nil
	}
}
