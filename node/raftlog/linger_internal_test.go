package raftlog

import (
	"testing"
	"time"
)

func TestEntryLinger_WaitsForRecentWriters(t *testing.T) {
	t.Parallel()
	c := newEntryBatchingPolicy(true)
	if !c.isEntryFull(1, 1) {
		t.Error("the first entry waits")
	}
	c.recordEntry(3, 60, 0, time.Millisecond)
	c.recordEntry(1, 20, 40, time.Millisecond) // the others came too late for it
	if c.isEntryFull(2, 40) {
		t.Error("an entry goes without the batch of a node that wrote two entries ago")
	}
	if !c.isEntryFull(3, 6) {
		t.Error("an entry waits for more batches than the nodes have on their way")
	}
	c.recordEntry(1, 1, 0, time.Millisecond)
	if !c.isEntryFull(1, 1) {
		t.Error("a lone caller waits for nodes that have stopped writing")
	}
}
