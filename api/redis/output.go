package redis

import (
	"runtime"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// outputPerTurn takes about 0.2 ms to encrypt and send.
	outputPerTurn = 128 << 10
	// ioTurnsPerProcessor, of which one application gets half, keep other goroutines waiting for about 3 ms.
	ioTurnsPerProcessor = 32
)

// newIOTurns returns the turns for sending replies and messages, and for the input of a crowd. One PUBLISH can cause
// gigabytes of output on thousands of connections.
func newIOTurns() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(ioTurnsPerProcessor*runtime.GOMAXPROCS(0), "connections")
}

// Write implements io.Writer for the RESP encoder.
func (c *conn) Write(p []byte) (int, error) {
	if c.written >= outputPerTurn {
		c.awaitIOTurn()
	}
	c.written += len(p)
	return c.transport.Write(p)
}

// awaitIOTurn rejects nothing. It returns early if the connection closes, which fails the next write.
func (c *conn) awaitIOTurn() {
	c.written = 0
	if c.app != nil {
		_ = c.server.ioTurns.TakeTurn(c.transport.raw.Context(), c.app.name, c.server.yield)
	}
}
