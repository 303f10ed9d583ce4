package node

import "runtime/metrics"

// heapGapBytes implements fsm.Options.HeapGapBytes.
func heapGapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
