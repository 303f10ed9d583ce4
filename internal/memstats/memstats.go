// Package memstats reads the memory statistics of the Go runtime. Unlike runtime.ReadMemStats, it does not stop the
// world. The documentation of runtime/metrics defines the underlying figures.
package memstats

import (
	"runtime/metrics"
	"time"
)

// Stats describes the whole process. The sizes nest:
//
//	MappedBytes ≥ UsedBytes ≥ ObjectBytes + GapBytes
type Stats struct {
	// LimitBytes is Go's soft memory limit, or math.MaxInt64 if there is none.
	LimitBytes int64
	// MappedBytes is all memory that the runtime has not returned to the operating system. The limit applies to it.
	MappedBytes int64
	// UsedBytes is MappedBytes without the free pages of the heap, which the runtime can return at any time.
	UsedBytes int64
	// ObjectBytes is the size of all heap objects, including garbage that is not swept yet.
	ObjectBytes int64
	// GapBytes is the free memory between those objects. Only objects of the same size class can use it.
	GapBytes int64

	// LiveBytes is the size of the heap objects that the last collection found reachable.
	LiveBytes int64
	// ScannedStackBytes is the part of the stacks that the last collection scanned.
	ScannedStackBytes int64
	// ScannableBytes is what may hold pointers: stacks, global variables, and live or new heap objects.
	ScannableBytes int64

	// AllocatedBytes is the size of all heap objects since the start.
	AllocatedBytes int64
	// GCCycles is the number of finished collections.
	GCCycles uint64
	// GCTime estimates their processor time.
	GCTime time.Duration
}

// Read returns the current statistics, in about a microsecond. It is safe for concurrent use.
func Read() Stats {
	const (
		limit = iota
		total
		released
		free
		objects
		gaps
		live
		scannedStack
		scannable
		allocated
		cycles
		gcSeconds
	)
	samples := []metrics.Sample{
		limit:        {Name: "/gc/gomemlimit:bytes"},
		total:        {Name: "/memory/classes/total:bytes"},
		released:     {Name: "/memory/classes/heap/released:bytes"},
		free:         {Name: "/memory/classes/heap/free:bytes"},
		objects:      {Name: "/memory/classes/heap/objects:bytes"},
		gaps:         {Name: "/memory/classes/heap/unused:bytes"},
		live:         {Name: "/gc/heap/live:bytes"},
		scannedStack: {Name: "/gc/scan/stack:bytes"},
		scannable:    {Name: "/gc/scan/total:bytes"},
		allocated:    {Name: "/gc/heap/allocs:bytes"},
		cycles:       {Name: "/gc/cycles/total:gc-cycles"},
		gcSeconds:    {Name: "/cpu/classes/gc/total:cpu-seconds"},
	}
	metrics.Read(samples)
	bytes := func(sample int) int64 { return int64(samples[sample].Value.Uint64()) }
	mappedBytes := bytes(total) - bytes(released)
	return Stats{
		LimitBytes:        bytes(limit),
		MappedBytes:       mappedBytes,
		UsedBytes:         mappedBytes - bytes(free),
		ObjectBytes:       bytes(objects),
		GapBytes:          bytes(gaps),
		LiveBytes:         bytes(live),
		ScannedStackBytes: bytes(scannedStack),
		ScannableBytes:    bytes(scannable),
		AllocatedBytes:    bytes(allocated),
		GCCycles:          samples[cycles].Value.Uint64(),
		GCTime:            time.Duration(samples[gcSeconds].Value.Float64() * float64(time.Second)),
	}
}

// ExceedsLimit reports whether only a collection can bring the process back within its limit.
func (s Stats) ExceedsLimit() bool { return s.UsedBytes > s.LimitBytes }

// SpareBytes returns what the limit leaves beside the live heap, its gaps, the stacks and the runtime's own memory. It
// can be negative.
func (s Stats) SpareBytes() int64 {
	overheadBytes := s.UsedBytes - s.ObjectBytes
	return s.LimitBytes - s.LiveBytes - overheadBytes
}

// LiveScannableBytes returns a lower bound of ScannableBytes without garbage.
func (s Stats) LiveScannableBytes() int64 {
	newBytes := max(0, s.ObjectBytes-s.LiveBytes)
	return max(0, s.ScannableBytes-newBytes)
}

// GCPauses returns how often the garbage collector has stopped the world. A collection begins and ends with a pause.
func GCPauses() uint64 {
	sample := []metrics.Sample{{Name: "/sched/pauses/total/gc:seconds"}}
	metrics.Read(sample)
	var pauses uint64
	for _, count := range sample[0].Value.Float64Histogram().Counts {
		pauses += count
	}
	return pauses
}
