package memstats_test

import (
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/hydrastore/hydrastore/internal/memstats"
)

// The tests are not parallel, because they measure the whole process.

const (
	dataBytes = 64 << 20
	// toleranceBytes covers the allocations of the runtime and of package testing.
	toleranceBytes = 4 << 20
)

func readAfterCollection() memstats.Stats {
	runtime.GC()
	return memstats.Read()
}

func wantGrowth(t *testing.T, name string, before, after, wantBytes int64) {
	t.Helper()
	if got := after - before; got < wantBytes-toleranceBytes || got > wantBytes+toleranceBytes {
		t.Errorf("%s grew by %d MiB, want %d", name, got>>20, wantBytes>>20)
	}
}

func TestRead_TellsLiveObjectsFromGarbage(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	before, pausesBefore := readAfterCollection(), memstats.GCPauses()
	withPointers := make([]*byte, dataBytes/8)
	withoutPointers := make([]byte, dataBytes)
	runtime.GC()
	runtime.KeepAlive(make([]*byte, dataBytes/8))
	after := memstats.Read()
	runtime.KeepAlive(withPointers)
	runtime.KeepAlive(withoutPointers)

	wantGrowth(t, "AllocatedBytes", before.AllocatedBytes, after.AllocatedBytes, 3*dataBytes)
	wantGrowth(t, "UsedBytes", before.UsedBytes, after.UsedBytes, 3*dataBytes)
	wantGrowth(t, "ObjectBytes", before.ObjectBytes, after.ObjectBytes, 3*dataBytes)
	wantGrowth(t, "LiveBytes", before.LiveBytes, after.LiveBytes, 2*dataBytes)
	wantGrowth(t, "SpareBytes", before.SpareBytes(), after.SpareBytes(), -2*dataBytes)
	wantGrowth(t, "ScannableBytes", before.ScannableBytes, after.ScannableBytes, 2*dataBytes)
	wantGrowth(t, "LiveScannableBytes", before.LiveScannableBytes(), after.LiveScannableBytes(), dataBytes)
	if cycles, pauses := after.GCCycles-before.GCCycles, memstats.GCPauses()-pausesBefore; cycles != 1 || pauses < 2 {
		t.Errorf("got %d collections with %d pauses, want 1 with at least 2", cycles, pauses)
	}
	if after.GCTime <= before.GCTime {
		t.Errorf("GCTime went from %v to %v, want an increase", before.GCTime, after.GCTime)
	}
}

func TestRead_CountsGapsBetweenObjects(t *testing.T) {
	const objectBytes = 1 << 10
	objects := make([]*[objectBytes]byte, dataBytes/objectBytes)
	for i := range objects {
		objects[i] = new([objectBytes]byte)
	}
	before := readAfterCollection()
	for i := 0; i < len(objects); i += 2 {
		objects[i] = nil
	}
	after := readAfterCollection()
	runtime.KeepAlive(objects)
	wantGrowth(t, "GapBytes", before.GapBytes, after.GapBytes, dataBytes/2)
	wantGrowth(t, "UsedBytes", before.UsedBytes, after.UsedBytes, 0)
}

func TestStats_ExceedsLimitOnlyWithUsedMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(readAfterCollection().UsedBytes + dataBytes/2))
	data := make([]byte, dataBytes)
	if s := readAfterCollection(); !s.ExceedsLimit() || s.SpareBytes() >= 0 {
		t.Errorf("with the data: got %+v, want it above the limit", s)
	}
	runtime.KeepAlive(data)
	if s := readAfterCollection(); s.ExceedsLimit() || s.SpareBytes() <= 0 {
		t.Errorf("without the data: got %+v, want it within the limit", s)
	}
}

func BenchmarkRead(b *testing.B) {
	for b.Loop() {
		memstats.Read()
	}
}
