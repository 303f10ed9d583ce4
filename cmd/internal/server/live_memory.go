package server

import "runtime/metrics"

// liveMemory is the result of the last garbage collection.
type liveMemory struct {
	cycles uint64 // finished collections
	// spareBytes is Go's memory limit, less the live heap, the stacks and the runtime's own memory. It can be negative.
	spareBytes int64
}

func readLiveMemory() liveMemory {
	samples := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples)
	limitBytes := int64(samples[1].Value.Uint64())
	liveBytes := int64(samples[2].Value.Uint64())
	mappedBytes := samples[3].Value.Uint64()
	unusedBytes := samples[4].Value.Uint64() + samples[5].Value.Uint64()
	objectBytes := samples[6].Value.Uint64()
	overheadBytes := int64(mappedBytes - unusedBytes - objectBytes)
	return liveMemory{cycles: samples[0].Value.Uint64(), spareBytes: limitBytes - liveBytes - overheadBytes}
}
