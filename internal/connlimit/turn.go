package connlimit

import (
	"net"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// turnsPerProcessor bounds the connections that are about to compute. One subnet gets half of the turns. With a
	// millisecond for a TLS handshake, other goroutines wait for about 16 ms.
	turnsPerProcessor = 16
	// cheapBytes is how much an idle connection may receive without a turn. As the shortest possible header lines, it
	// takes about 0.1 ms to parse.
	cheapBytes = 2 << 10
)

func newTurns() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(turnsPerProcessor*runtime.GOMAXPROCS(0), "connections")
}

// awaitTurn precedes computation that a client can cause without a key. It returns net.ErrClosed if the connection is
// closed meanwhile, which saves that computation.
//
// Go's scheduler has no priorities. If thousands of connections receive input at once, the goroutines of Raft and of
// all other clients wait behind them. So a connection holds a slot of its subnet while it passes through the run queue
// once. On an idle node that takes no time. On a busy one the slots fill, and further connections wait in a fair queue
// instead of the run queue. The slot is free again before the computation starts, so a client cannot keep it.
func (c *Conn) awaitTurn() error {
	release, err := c.limiter.turns.Acquire(c.ctx, c.key.flow())
	if err != nil {
		return net.ErrClosed
	}
	defer release()
	c.limiter.yield()
	if c.ctx.Err() != nil {
		return net.ErrClosed
	}
	return nil
}

func (k subnetKey) flow() string {
	if k.trusted {
		return "trusted"
	}
	return k.subnet.String()
}

// isInputExpensive reports whether an idle connection needs a turn for what it has received.
func (c *Conn) isInputExpensive() bool {
	inHandshake := c.limiter.limits.TLS && !c.established.Load()
	return inHandshake || c.received.Load() > cheapBytes
}

// BeginRequest is SetInUse(true) for a protocol whose connections are idle between requests. A pipelined request first
// waits for a turn, because its connection would otherwise compute without ever waiting for the client.
func (c *Conn) BeginRequest() {
	if pipelined := c.received.Load() == 0; pipelined {
		_ = c.awaitTurn() // the request fails on the closed connection
	}
	c.SetInUse(true)
}
