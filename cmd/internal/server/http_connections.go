package server

import (
	"context"
	"time"
)

// The memory outside the budget does not suffice for a full HTTP port whose requests all wait. So the port shrinks as
// data fills the node (docs/adr/0203-http-connections-of-a-full-node.md).
const (
	// httpConnectionBytes is the memory of a TLS connection with a waiting request: stacks, buffers, and 16 KiB of either
	// header fields or attributes. Heap profiles of 3,900 such connections had 70 to 79 kB for each.
	httpConnectionBytes = 80 << 10
	// minHTTPConnections is what the limit does not fall below. A full node of 512 MiB has room for as many.
	minHTTPConnections = 2048
	// httpConnectionsInterval is how often the limit follows the data.
	httpConnectionsInterval = time.Second
)

// httpConnectionsBeside returns how many HTTP connections fit beside the data. The reserve is for the executable, the
// rest of the node and garbage.
func (m nodeMemoryBytes) httpConnectionsBeside(dataBytes int64) int {
	reserveBytes := 192<<20 + int64(m)/64
	freeBytes := int64(m) - dataBytes - reserveBytes
	return int(max(freeBytes/httpConnectionBytes, minHTTPConnections))
}

// adjustHTTPConnectionLimit runs until ctx is done.
func (s *Server) adjustHTTPConnectionLimit(ctx context.Context) {
	ticker := time.NewTicker(httpConnectionsInterval)
	defer ticker.Stop()
	for {
		s.api.LimitConnections(s.memory.httpConnectionsBeside(s.node.StateBytes()))
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
