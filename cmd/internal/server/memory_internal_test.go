package server

import (
	"testing"

	"github.com/hydrastore/hydrastore/node"
)

func TestMemory_ScalesAuditQueue(t *testing.T) {
	t.Parallel()
	for memory, want := range map[nodeMemoryBytes]int{256 << 20: 16_384, 1 << 30: 65_536, 64 << 30: 65_536} {
		var c node.Config
		memory.applyNodeLimits(&c)
		if got := c.Audit.QueueLines; got != want {
			t.Errorf("%d MiB: got %d lines, want %d", memory>>20, got, want)
		}
	}
}
