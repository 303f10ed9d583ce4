package raftlog

import (
	"testing"
	"time"
)

func TestEntryLinger_WaitsForRecentWriters(t *testing.T) {
	t.Parallel()
	c := newEntryLinger(true)
	if !c.complete(1, 1) {
		t.Error("the first entry waits")
	}
	c.done(3, 60, 0, time.Millisecond)
	c.done(1, 20, 40, time.Millisecond) // the others came too late for it
	if c.complete(2, 40) {
		t.Error("an entry goes without the batch of a node that wrote two entries ago")
	}
	if !c.complete(3, 6) {
		t.Error("an entry waits for more batches than the nodes have on their way")
	}
	c.done(1, 1, 0, time.Millisecond)
	if !c.complete(1, 1) {
		t.Error("a lone caller waits for nodes that have stopped writing")
	}
}
