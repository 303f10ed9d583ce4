package server

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/memstats"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

// The memory outside the budget does not suffice for full client ports. So they share the room that the data leaves:
// the HTTP port by its limit of connections, and the Redis and Sentinel ports by a socketbudget.HeapBudget. Each side
// gets what the other does not use, and at least half (docs/adr/0203-connections-of-a-full-node.md).
const (
	// httpConnectionBytes is the memory of a connection with a waiting request: stacks, buffers, and 16 KiB of either
	// header fields or attributes. Heap profiles of such connections, all with TLS, had up to 79 kB for each.
	httpConnectionBytes = 80 << 10
	// tlsBufferBytes is what a client can add with a large handshake message.
	tlsBufferBytes = 16 << 10
	// minConnectionRoomBytes is what a full node of 512 MiB has room for.
	minConnectionRoomBytes = 160 << 20
	// connectionLimitsInterval is how often each side's limit follows the data and the other side.
	connectionLimitsInterval = 100 * time.Millisecond
)

// connectionRoomBeside returns the memory for the connections of all client ports. The reserve is for the executable,
// the rest of the node and garbage. A small node needs less of it.
func (m nodeMemoryBytes) connectionRoomBeside(dataBytes int64) int64 {
	reserveBytes := 192<<20 + int64(m)/64
	minBytes := min(minConnectionRoomBytes, int64(m)*3/8)
	return max(int64(m)-dataBytes-reserveBytes, minBytes)
}

// maxRedisConnectionBytes bounds the Redis and Sentinel ports on a node with much room. Their limits of connections
// seldom need more, and the many pointers of unfinished handshakes make each garbage collection long.
func (m nodeMemoryBytes) maxRedisConnectionBytes() int64 {
	return max(int64(m)*5/16, minConnectionRoomBytes)
}

// shareOfRoom returns what one side may use while the other holds otherBytes.
func shareOfRoom(roomBytes, otherBytes int64) int64 { return max(roomBytes-otherBytes, roomBytes/2) }

// connectionMemory divides the room between the client ports. Its methods are safe for concurrent use.
type connectionMemory struct {
	node         nodeMemoryBytes
	bytesPerHTTP int64
	redis        *socketbudget.HeapBudget // also of the Sentinel port
	// maxRedisBytes is stored by run, so that the limit holds while a restore locks the state.
	maxRedisBytes atomic.Int64

	shortfall memoryShortfall // used only by run
}

func newConnectionMemory(node nodeMemoryBytes, hasTLS bool, logger *slog.Logger) *connectionMemory {
	m := &connectionMemory{node: node, bytesPerHTTP: httpConnectionBytes}
	m.shortfall.collect = func() { go runtime.GC() }
	if hasTLS {
		m.bytesPerHTTP += tlsBufferBytes
	}
	m.redis = socketbudget.NewHeap(m.maxRedisBytes.Load, logger)
	m.maxRedisBytes.Store(min(node.connectionRoomBeside(0), node.maxRedisConnectionBytes()))
	return m
}

// httpPort is the part of an api.Server that connectionMemory needs.
type httpPort interface {
	OpenConnections() int
	LimitConnections(total int)
}

// run adjusts and enforces the limits until ctx is done. dataBytes may block.
func (m *connectionMemory) run(ctx context.Context, port httpPort, dataBytes func() int64) {
	var enforcing sync.WaitGroup
	defer enforcing.Wait()
	enforcing.Go(func() { m.redis.Run(ctx) })
	ticker := time.NewTicker(connectionLimitsInterval)
	defer ticker.Stop()
	for {
		m.adjustLimits(port, dataBytes(), memstats.Read())
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// adjustLimits divides the room, less a shortfall. The Redis side gives up as much as half of its share for that. The
// HTTP port keeps half of the room, because the largest other buffers are those of the Redis port.
func (m *connectionMemory) adjustLimits(port httpPort, dataBytes int64, process memstats.Stats) {
	roomBytes := m.node.connectionRoomBeside(dataBytes)
	httpBytes := int64(port.OpenConnections()) * m.bytesPerHTTP
	redisBytes := m.redis.Bytes()
	unusedRoomBytes := roomBytes - httpBytes - redisBytes
	garbageBytes := int64(m.node) / 32
	shortfallBytes := m.shortfall.update(process, unusedRoomBytes+garbageBytes)

	maxRedisBytes := shareOfRoom(roomBytes, httpBytes)
	maxRedisBytes -= min(shortfallBytes, maxRedisBytes/2)
	m.maxRedisBytes.Store(min(maxRedisBytes, m.node.maxRedisConnectionBytes()))
	port.LimitConnections(int(shareOfRoom(roomBytes, redisBytes+shortfallBytes) / m.bytesPerHTTP))
}

func (m *connectionMemory) metrics() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "hydrastore_connection_memory_bytes",
			Help: "Estimated memory of the stacks and buffers of all Redis and Sentinel connections.",
		}, func() float64 { return float64(m.redis.Bytes()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hydrastore_connection_memory_evictions_total",
			Help: "Redis and Sentinel connections closed because they took more memory than the data left.",
		}, func() float64 { return float64(m.redis.Evicted()) }),
	}
}
