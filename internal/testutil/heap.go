package testutil

import "runtime"

// LiveHeapBytes returns the size of the reachable objects of the process. Its callers must not be parallel tests.
func LiveHeapBytes() int64 {
	runtime.GC()
	runtime.GC() // sync.Pool keeps its objects for one cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
