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
	bytes := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	limitBytes, liveBytes := bytes(1), bytes(2)
	overheadBytes := bytes(3) - bytes(4) - bytes(5) - bytes(6)
	return liveMemory{cycles: samples[0].Value.Uint64(), spareBytes: limitBytes - liveBytes - overheadBytes}
}
