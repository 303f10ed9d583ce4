package server

import (
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/memstats"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

// newSocketBudget returns the budget for the socket buffers of all client ports.
func (m nodeMemoryBytes) newSocketBudget(logger *slog.Logger) *socketbudget.Budget {
	physicalBytes := int64(m)
	if bytes, err := memlimit.FromSystem(); err == nil && bytes > 0 {
		physicalBytes = int64(bytes)
	}
	maxBytes := func() int64 { return m.maxSocketBytes(memstats.Read().MappedBytes, physicalBytes) }
	return socketbudget.New(maxBytes, logger)
}

// maxSocketBytes returns half of the memory that the process does not use, and at least a sixteenth of the node's. The
// other half is for the growth until the next measurement. The result is at most a sixteenth of the machine's memory,
// where Linux begins to restrict all TCP connections (net.ipv4.tcp_mem).
func (m nodeMemoryBytes) maxSocketBytes(usedBytes, physicalBytes int64) int64 {
	unusedBytes := int64(m) - usedBytes
	return min(max(unusedBytes/2, int64(m)/16), physicalBytes/16)
}

func newSocketEvictionsCounter(b *socketbudget.Budget) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "hydrastore_socket_buffer_evictions_total",
		Help: "Client connections closed because the kernel held too much unread input and output.",
	}, func() float64 { return float64(b.Evicted()) })
}
