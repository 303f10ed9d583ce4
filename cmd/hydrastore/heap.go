package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Go lets the heap double before it collects garbage, so a gigabyte of sessions would occupy two. Sessions hold no
// pointers. That makes a collection cheap, and a node can afford more of them.
const (
	smallHeap    = 32 << 20 // a heap of this size may double
	garbageShare = 16       // a larger one grows by this size and a sixteenth of itself
	heapLook     = time.Second
	heapDrop     = 64 << 20 // the least fall of the live heap after which memory goes back to the system at once
)

// keepHeapSmall lets Go collect garbage earlier while much of the heap is alive, until ctx ends. It gives memory back
// to the system after many sessions have ended. It does nothing when GOGC is set.
func keepHeapSmall(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	look := time.NewTicker(heapLook)
	defer look.Stop()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	var h heap
	for present := 0; ; {
		select {
		case <-look.C:
		case <-ctx.Done():
			return
		}
		metrics.Read(sample)
		percent, fallen := h.see(sample[0].Value.Uint64())
		if percent != present { // each change stops the program for a moment
			debug.SetGCPercent(percent)
			present = percent
		}
		if fallen {
			debug.FreeOSMemory()
		}
	}
}

// limitHeap makes Go collect garbage and release free pages before the process reaches the memory of the node. The last
// eighth is for the program's code and for socket buffers. It does nothing when GOMEMLIMIT is set.
func limitHeap(nodeBytes int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(nodeBytes - nodeBytes/8)
	}
}

// heap remembers the most bytes that were alive since memory was last given back.
type heap struct{ most uint64 }

// see takes in how many bytes the last collection found alive. It returns the GOGC for them, and whether the live heap
// has fallen by a third.
func (h *heap) see(live uint64) (percent int, fallen bool) {
	h.most = max(h.most, live)
	if fallen = h.most-live > max(heapDrop, h.most/3); fallen {
		h.most = live
	}
	const whole = 100
	if live <= smallHeap {
		return whole, fallen
	}
	return int(min(whole, (smallHeap+live/garbageShare)*whole/live)), fallen
}
