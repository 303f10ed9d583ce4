package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// By default Go lets the heap double before it collects, so 1 GB of sessions would occupy 2 GB. Sessions contain no
// pointers, so collections are cheap and a node can afford more of them.
const (
	smallHeap        = 32 << 20 // a heap up to this size may double
	growthDivisor    = 16       // a larger heap may grow by smallHeap plus 1/16 of its size between collections
	heapPollInterval = time.Second
	minHeapDrop      = 64 << 20 // the live heap must shrink by this much before memory is returned to the OS
)

// tuneGC lowers the GC percentage as the live heap grows, until ctx is done. It returns memory to the OS after many
// sessions have ended. It does nothing if GOGC is set.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	ticker := time.NewTicker(heapPollInterval)
	defer ticker.Stop()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	var h peakHeapTracker
	for current := 0; ; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		metrics.Read(sample)
		percent, shrunk := h.observeLiveHeap(sample[0].Value.Uint64())
		if percent != current { // each change briefly stops the world
			debug.SetGCPercent(percent)
			current = percent
		}
		if shrunk {
			debug.FreeOSMemory()
		}
	}
}

// setMemoryLimit sets Go's soft memory limit to the node's memory, less an eighth or, on a large node, 128 MiB and a
// 64th. That is for code and socket buffers. It does nothing if GOMEMLIMIT is set.
func setMemoryLimit(nodeMemoryBytes int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(nodeMemoryBytes - min(nodeMemoryBytes/8, 128<<20+nodeMemoryBytes/64))
	}
}

// peakHeapTracker records the peak live heap since memory was last released.
type peakHeapTracker struct{ peak uint64 }

// observeLiveHeap takes the live bytes after the last collection. It returns the GOGC value to use, and whether the
// live heap has shrunk by a third.
func (h *peakHeapTracker) observeLiveHeap(liveBytes uint64) (gcPercent int, shrunk bool) {
	h.peak = max(h.peak, liveBytes)
	if shrunk = h.peak-liveBytes > max(minHeapDrop, h.peak/3); shrunk {
		h.peak = liveBytes
	}
	const whole = 100
	if liveBytes <= smallHeap {
		return whole, shrunk
	}
	return int(min(whole, (smallHeap+liveBytes/growthDivisor)*whole/liveBytes)), shrunk
}
