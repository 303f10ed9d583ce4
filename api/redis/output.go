package redis

import (
	"runtime"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// outputPerTurn takes about 0.2 ms to encrypt and send.
	outputPerTurn = 128 << 10
	// outputTurnsPerProcessor, of which one application gets half, keep other goroutines waiting for about 3 ms.
	outputTurnsPerProcessor = 32
)

// newOutputTurns returns the turns for sending replies and messages. One PUBLISH can cause gigabytes of output on
// thousands of connections.
func newOutputTurns() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(outputTurnsPerProcessor*runtime.GOMAXPROCS(0), "connections")
}

// Write implements io.Writer for the RESP encoder.
func (c *conn) Write(p []byte) (int, error) {
	if c.written >= outputPerTurn {
		c.awaitOutputTurn()
	}
	c.written += len(p)
	return c.transport.Write(p)
}

// awaitOutputTurn rejects nothing. It returns early if the connection closes, which fails the next write.
func (c *conn) awaitOutputTurn() {
	c.written = 0
	if c.app != nil {
		_ = c.server.outputTurns.TakeTurn(c.transport.raw.Context(), c.app.name, c.server.yield)
	}
}
