// Package socketbudget bounds the memory of the connections of a node's clients.
//
// A client can fill the receive buffer of each connection that the server does not read. That memory is outside Go's
// heap, but counts towards the limit of a container, and towards the kernel's limit for all TCP connections of the
// machine. A Budget measures it, and evicts connections of the client that holds the most
// (docs/adr/0201-socket-buffers.md). A HeapBudget does the same for the memory that connections hold in the process.
package socketbudget

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/internal/socket"
)

const (
	// checkInterval lets a link of 10 Gbit/s deliver about 30 MiB between two checks.
	checkInterval = 25 * time.Millisecond
	// pausePerConn is the pause after a measurement, which takes about a microsecond for each connection. Measurements
	// thus take a twentieth of a processor, unless growth ends the pauses.
	pausePerConn = 20 * time.Microsecond
	// growthPart ends a pause once the upper bound has grown by a quarter of the limit.
	growthPart = 4
)

// Conn is a connection that a Budget tracks. It must be comparable. The Budget calls its methods on its own goroutine
// and without a lock, possibly after Remove. They must not block.
type Conn interface {
	Evictable
	// BufferedBytes returns the memory that is held for the connection, or 0 once there is none.
	BufferedBytes() int64
}

// Evictable is the part of a Conn that a HeapBudget needs.
type Evictable interface {
	// Owner returns the connection's current client.
	Owner() Owner
	// Evict closes the connection, and discards its buffers.
	Evict()
}

// Budget is shared by the ports of a node. It is safe for concurrent use. Add and Remove do nothing for a nil Budget.
type Budget struct {
	maxBytes   func() int64
	upperBound func() (bytes int64, known bool) // of all connections together; much cheaper than a measurement
	message    string                           // for the log
	logger     *slog.Logger
	logLimit   loglimit.Limiter
	evicted    atomic.Uint64

	mu    sync.Mutex
	conns map[Conn]struct{}
}

// New returns a Budget for the kernel's memory, without connections. maxBytes returns the current limit for all of them
// together.
func New(maxBytes func() int64, logger *slog.Logger) *Budget {
	return &Budget{
		maxBytes: maxBytes, upperBound: socket.TotalBufferedBytes, logger: logger, conns: map[Conn]struct{}{},
		message: "closing connections whose unread input and output take too much of the kernel's memory",
	}
}

// Add tracks c until Remove.
func (b *Budget) Add(c Conn) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conns[c] = struct{}{}
}

// Remove stops tracking c.
func (b *Budget) Remove(c Conn) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.conns, c)
}

// Evicted returns the number of connections that the Budget has evicted.
func (b *Budget) Evicted() uint64 { return b.evicted.Load() }

// Run calls Enforce until ctx is done. It skips that while a cheap upper bound fits the limit: for the kernel's memory,
// that of all TCP connections of the machine.
func (b *Budget) Run(ctx context.Context) {
	timer := time.NewTimer(checkInterval)
	defer timer.Stop()
	var pauseEnd time.Time
	var measuredBytes int64 // the upper bound after the last call of Enforce
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		maxBytes := b.maxBytes()
		boundBytes, known := b.upperBound()
		fits := known && boundBytes <= maxBytes
		isPaused := time.Now().Before(pauseEnd) && boundBytes-measuredBytes <= maxBytes/growthPart
		if !fits && !isPaused {
			pause := time.Duration(b.Enforce()) * pausePerConn
			pauseEnd = time.Now().Add(pause)
			measuredBytes, _ = b.upperBound()
		}
		timer.Reset(checkInterval)
	}
}

// Enforce measures all connections, and returns their number. While they exceed the limit, it evicts the largest
// connection of the owner that holds the most. A group counts as one owner, and within it the same rule applies.
func (b *Budget) Enforce() (measured int) {
	conns := b.tracked()
	holders, totalBytes := measure(conns)
	maxBytes := b.maxBytes()
	if totalBytes <= maxBytes {
		return len(conns)
	}
	sortForEviction(holders)
	b.logLimit.Log(b.logger, slog.LevelWarn, "evicted", b.message,
		"client", holders[0].owner.Name, "client_bytes", holders[0].ownerBytes, "bytes", totalBytes, "max_bytes", maxBytes)
	for _, h := range holders {
		if totalBytes <= maxBytes {
			break
		}
		b.evicted.Add(1)
		h.conn.Evict()
		totalBytes -= h.bytes
	}
	return len(conns)
}

func (b *Budget) tracked() []Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.AppendSeq(make([]Conn, 0, len(b.conns)), maps.Keys(b.conns))
}

func measure(conns []Conn) (holders []holder, totalBytes int64) {
	for _, c := range conns {
		if bytes := c.BufferedBytes(); bytes > 0 {
			holders = append(holders, holder{conn: c, bytes: bytes, isRecent: isRecent(c)})
			totalBytes += bytes
		}
	}
	return holders, totalBytes
}
