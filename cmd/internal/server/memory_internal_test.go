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

func TestMemory_SocketBudgetFollowsUnusedMemory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ usedMiB, physicalMiB, wantMiB int64 }{
		{usedMiB: 224, physicalMiB: 16_384, wantMiB: 400},
		{usedMiB: 1000, physicalMiB: 16_384, wantMiB: 64},
		{usedMiB: 2000, physicalMiB: 16_384, wantMiB: 64},
		{usedMiB: 224, physicalMiB: 2048, wantMiB: 128},
	} {
		if got := nodeMemoryBytes(1<<30).maxSocketBytes(c.usedMiB<<20, c.physicalMiB<<20); got != c.wantMiB<<20 {
			t.Errorf("%+v: got %d MiB", c, got>>20)
		}
	}
}
