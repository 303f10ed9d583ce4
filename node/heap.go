package node

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/memstats"
)

// heapGapBytes implements fsm.Options.HeapGapBytes.
func heapGapBytes() int64 { return memstats.Read().GapBytes }

// gcCycles implements fsm.Options.GCCycles.
func gcCycles() uint64 { return memstats.Read().GCCycles }

// heapBytes implements fsm.Options.HeapBytes.
func heapBytes() int64 { return memstats.Read().ObjectBytes }

// minSpareBytes is a margin for what a node allocates until the next garbage collection has measured the live objects.
// It is an estimate.
const minSpareBytes = 48 << 20

// isMemoryShort implements fsm.Options.IsMemoryShort.
func isMemoryShort() bool { return memstats.Read().SpareBytes() < minSpareBytes }

// CriticalHeapGapBytes is fsm.Machine.CriticalHeapGapBytes.
func (n *Node) CriticalHeapGapBytes() int64 { return n.fsm.CriticalHeapGapBytes() }

// relieveMemoryLoop appends the entries that keep this node within its memory limit, until ctx is done.
func (n *Node) relieveMemoryLoop(ctx context.Context) {
	ticker := time.NewTicker(fsm.DefragInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if application := n.fsm.OverrunningApplication(); application != "" {
			pause := &fsmpb.PauseApplication{Application: application}
			n.submitOnce(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PauseApplication{PauseApplication: pause}})
		} else if n.fsm.IsDefragBehind() { // the application whose writes are rejected may be the only writer
			n.submitOnce(ctx, &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}})
		}
	}
}

const (
	fragmentationCheckInterval = time.Second
	// minServicesDefragInterval keeps the cost of compiling all scripts again small, if the gaps have another cause.
	minServicesDefragInterval = 10 * time.Second
)

// defragmentServicesLoop does for the services' memory what Apply does for the state, until ctx is done.
func (n *Node) defragmentServicesLoop(ctx context.Context) {
	for {
		wait := fragmentationCheckInterval
		if n.fsm.IsHeapFragmented() {
			n.Services.Defragment()
			wait = minServicesDefragInterval
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// submitOnce ignores errors: the next tick retries.
func (n *Node) submitOnce(ctx context.Context, c *fsmpb.Command) {
	ctx, cancel := context.WithTimeout(ctx, n.config.RequestTimeout)
	defer cancel()
	_, _, _ = n.log.Submit(ctx, c)
}
