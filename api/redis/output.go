package redis

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// outputPerTurn takes about outputCost to encrypt and send.
	outputPerTurn = 128 << 10
	outputCost    = 200 * time.Microsecond
	// connectionCommandBytes is the output that takes as long as a command such as CLIENT INFO. Such commands wait in no
	// queue of the keyspace, and the reply can be a few bytes.
	connectionCommandBytes = 2 << 10
	// ioTurnsPerSlice keep other goroutines waiting for at most 6 ms.
	ioTurnsPerSlice = 32
)

// newIOTurns returns the turns for sending replies and messages, for the input of a crowd, and for each further part of
// a pipeline. One PUBLISH can cause gigabytes of output on thousands of connections.
func newIOTurns() *fairqueue.Turns {
	return fairqueue.NewTurns(fairqueue.TurnsConfig{Work: "connections", PerSlice: ioTurnsPerSlice, MaxCost: outputCost})
}

// Write implements io.Writer for the RESP encoder.
func (c *conn) Write(p []byte) (int, error) {
	c.chargeOutput(len(p))
	return c.transport.Write(p)
}

// chargeOutput precedes output, or work that takes as long. It waits for a turn if the last one is used up.
func (c *conn) chargeOutput(bytes int) {
	if c.written >= outputPerTurn {
		c.awaitIOTurn()
	}
	c.written += bytes
}

// awaitIOTurn rejects nothing. It returns early if the connection closes, or the time for replies beyond the budget
// ends. Either fails the next write.
func (c *conn) awaitIOTurn() {
	c.written = 0
	if c.turnFlow == "" {
		return
	}
	ctx := c.transport.raw.Context()
	if c.transport.isOverBudget() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		timer := time.AfterFunc(time.Until(c.transport.writeBy), cancel) // Take would give up long before a deadline
		defer timer.Stop()
	}
	_ = c.server.ioTurns.Take(ctx, c.turnFlow, c.server.yield)
}
