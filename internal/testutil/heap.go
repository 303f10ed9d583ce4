package testutil

import "runtime"

// LiveHeapBytes returns the size of the reachable objects of the process. Its callers must not be parallel tests.
func LiveHeapBytes() int64 { return int64(statsAfterCollection().HeapAlloc) }

// LiveHeapObjects is LiveHeapBytes for the number of those objects.
func LiveHeapObjects() int64 { return int64(statsAfterCollection().HeapObjects) }

// UsedSpanBytes is LiveHeapBytes for the spans that hold those objects, including the gaps between them.
func UsedSpanBytes() int64 { return int64(statsAfterCollection().HeapInuse) }

func statsAfterCollection() (stats runtime.MemStats) {
	runtime.GC()
	runtime.GC() // sync.Pool keeps its objects for one cycle
	runtime.ReadMemStats(&stats)
	return stats
}

// ReleasedBytes returns the size of the objects that release makes unreachable. Unlike the growth of LiveHeapBytes
// while they were built, it is not raised by the runtime's own allocations, such as 5 KiB for each new thread. Its
// callers must not be parallel tests.
func ReleasedBytes(release func()) int64 {
	before := LiveHeapBytes()
	release()
	after := LiveHeapBytes()
	runtime.KeepAlive(release) // and with it the variables that it has cleared
	return before - after
}
