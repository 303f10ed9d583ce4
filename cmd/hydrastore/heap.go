package main

import (
	"context"
	"os"
	"runtime/debug"
	"time"

	"github.com/hydrastore/hydrastore/internal/memstats"
)

// By default Go lets the heap double before it collects, so 1 GB of sessions would occupy 2 GB. Sessions contain no
// pointers, so collections are cheap and a node can afford more of them.
const (
	smallHeap        = 32 << 20 // a heap up to this size may double
	growthDivisor    = 16       // a larger heap may grow by smallHeap plus 1/16 of its size between collections
	heapPollInterval = time.Second
	minHeapDrop      = 64 << 20 // the live heap must shrink by this much before memory is returned to the OS
)

// Plain keys and the stacks of connections do contain pointers. A collection then takes 100 ms or more, during which
// it delays every request that allocates. So a node that spends much time collecting may use more of its free memory.
const (
	busyGCTime = heapPollInterval / 20 // of CPU time between two polls
	busyPolls  = 10                    // for which the additional growth lasts
	// scannedGrowth is the additional growth for each byte that a collection scans. The total never exceeds that of a
	// heap at the memory limit, for which the memory budget and the threshold of defragmentation allow.
	scannedGrowth = 2
	// Nor does it exceed this part of the limit, because a small node needs its free memory for connections.
	busyLimitDivisor = 10
)

// A stack costs far more to scan than as many bytes of the heap: about 8 µs for a connection. So a busy node with
// thousands of connections may also use a part of its plentiful memory, which is that beyond minFreeBytes.
const (
	stackGrowth      = 64 // for each scanned byte of the stacks
	minFreeBytes     = 256 << 20
	plentifulDivisor = 3
	// maxStackGrowth is about what a node of 1 GiB can spare. Any client can open connections, and a node without
	// limits.memory counts all of the machine's memory as its own.
	maxStackGrowth = 192 << 20
)

// tuneGC lowers the GC percentage as the live heap grows, until ctx is done. It returns memory to the OS after many
// sessions have ended, and starts long collections early (gcTrigger). It does nothing if GOGC is set.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	ticker := time.NewTicker(heapPollInterval)
	defer ticker.Stop()
	var h heapTracker
	var trigger gcTrigger
	for current := 0; ; {
		select {
		case <-ticker.C:
		case <-trigger.nextPoll():
			trigger.collectIfDue()
			continue
		case <-ctx.Done():
			return
		}
		trigger.collectIfDue()
		stats := memstats.Read()
		percent, shrunk := h.observe(stats)
		percent = trigger.addRunway(stats, percent)
		if percent != current { // each change briefly stops the world
			debug.SetGCPercent(percent)
			current = percent
		}
		if shrunk {
			debug.FreeOSMemory()
		}
	}
}

// executableBytes covers the resident pages of the executable, which Go's memory limit does not count. RssFile in
// /proc/PID/status is about 50 MiB on a busy node.
const executableBytes = 64 << 20

// setMemoryLimit sets Go's soft memory limit to the node's memory, less an eighth or, on a large node, 128 MiB and a
// 64th. That is for the executable and socket buffers. It does nothing if GOMEMLIMIT is set.
func setMemoryLimit(nodeMemoryBytes int64) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	reserve := min(nodeMemoryBytes/8, 128<<20+nodeMemoryBytes/64)
	minReserve := min(executableBytes, nodeMemoryBytes/4) // a cgroup can be below the smallest limits.memory
	debug.SetMemoryLimit(nodeMemoryBytes - max(reserve, minReserve))
}

// heapTracker follows the heap from one poll to the next.
type heapTracker struct {
	peakBytes     int64         // of the live heap, since memory was last released
	gcTime        time.Duration // at the last poll
	busyPollsLeft int
	// busyScannedBytes is the highest LiveScannableBytes of the busy period, or 0. Unswept garbage hides that figure
	// for most of a busy node's cycle. If garbage counted, it would raise the goal as fast as it fills the heap.
	busyScannedBytes int64
}

// observe takes the result of a poll. It returns the GOGC value to use, and whether the live heap has shrunk by a
// third.
func (h *heapTracker) observe(s memstats.Stats) (gcPercent int, shrunk bool) {
	h.peakBytes = max(h.peakBytes, s.LiveBytes)
	shrunk = h.peakBytes-s.LiveBytes > max(minHeapDrop, h.peakBytes/3)
	if shrunk {
		h.peakBytes = s.LiveBytes
	}
	h.busyPollsLeft = max(0, h.busyPollsLeft-1)
	if s.GCTime-h.gcTime > busyGCTime {
		h.busyPollsLeft = busyPolls
	}
	h.gcTime = s.GCTime
	h.busyScannedBytes = max(h.busyScannedBytes, s.LiveScannableBytes())
	if h.busyPollsLeft == 0 {
		h.busyScannedBytes = 0
	}
	growth := ordinaryGrowth(s.LiveBytes)
	if h.busyPollsLeft > 0 {
		growth = max(growth, growthForPointers(s, h.busyScannedBytes), growthForStacks(s))
	}
	return gcPercentFor(s, growth), shrunk
}

const wholePercent = 100

// gcPercentFor returns the GOGC value with which the heap grows by growthBytes between collections.
func gcPercentFor(s memstats.Stats, growthBytes int64) int {
	if s.LiveBytes == 0 {
		return wholePercent
	}
	return int(growthBytes * wholePercent / s.LiveBytes)
}

// growthForPointers returns the growth for a busy collector that scans scannedBytes.
func growthForPointers(s memstats.Stats, scannedBytes int64) int64 {
	most := min(ordinaryGrowth(s.LimitBytes), s.LimitBytes/busyLimitDivisor)
	return min(ordinaryGrowth(s.LiveBytes)+scannedGrowth*scannedBytes, most)
}

// growthForStacks returns the growth for a busy collector by its stacks. It is negative without plentiful memory.
func growthForStacks(s memstats.Stats) int64 {
	plentifulBytes := s.SpareBytes() - minFreeBytes
	return min(stackGrowth*s.ScannedStackBytes, plentifulBytes/plentifulDivisor, maxStackGrowth)
}

// ordinaryGrowth returns the bytes by which a heap may grow between collections.
func ordinaryGrowth(liveBytes int64) int64 {
	return min(liveBytes, smallHeap+liveBytes/growthDivisor)
}
