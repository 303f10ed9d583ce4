package cluster

import (
	"context"
	"net"
	"net/netip"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
)

// FaultInjectionHooks holds fault-injection hooks for tests. Each may be nil.
type FaultInjectionHooks struct {
	// Dial opens every TCP connection to a peer port.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// LookupIP replaces DNS for join addresses and gossip addresses.
	LookupIP func(ctx context.Context, host string) ([]netip.Addr, error)
	// Raft intercepts Raft messages.
	Raft transport.FaultInjector
	// Disk intercepts Raft's disk writes.
	Disk storage.FaultInjector
	// FreeBytes overrides the free space of the data directory's disk.
	FreeBytes func() uint64
	// Apply is called before committed entries are applied.
	Apply func()
}
