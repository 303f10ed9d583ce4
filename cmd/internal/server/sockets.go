package server

import (
	"log/slog"
	"runtime/metrics"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

// newSocketBudget returns the budget for the socket buffers of all client ports.
func (m nodeMemoryBytes) newSocketBudget(logger *slog.Logger) *socketbudget.Budget {
	physicalBytes := int64(m)
	if bytes, err := memlimit.FromSystem(); err == nil && bytes > 0 {
		physicalBytes = int64(bytes)
	}
	return socketbudget.New(func() int64 { return m.maxSocketBytes(runtimeBytes(), physicalBytes) }, logger)
}

// maxSocketBytes returns half of the memory that the process does not use, and at least a sixteenth of the node's. The
// other half is for the growth until the next measurement. The result is at most a sixteenth of the machine's memory,
// where Linux begins to restrict all TCP connections (net.ipv4.tcp_mem).
func (m nodeMemoryBytes) maxSocketBytes(usedBytes, physicalBytes int64) int64 {
	unusedBytes := int64(m) - usedBytes
	return min(max(unusedBytes/2, int64(m)/16), physicalBytes/16)
}

// runtimeBytes returns the memory of the process, as GOMEMLIMIT counts it.
func runtimeBytes() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

func newSocketEvictionsCounter(b *socketbudget.Budget) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "hydrastore_socket_buffer_evictions_total",
		Help: "Client connections closed because the kernel held too much unread input and output.",
	}, func() float64 { return float64(b.Evicted()) })
}
