package node

import "runtime/metrics"

// heapGapBytes implements fsm.Options.HeapGapBytes.
func heapGapBytes() int64 { return readRuntimeMetric("/memory/classes/heap/unused:bytes") }

// heapBytes implements fsm.Options.HeapBytes.
func heapBytes() int64 { return readRuntimeMetric("/memory/classes/heap/objects:bytes") }

func readRuntimeMetric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
