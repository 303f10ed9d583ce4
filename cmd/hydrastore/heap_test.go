package main

import (
	"runtime/debug"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/memstats"
)

func TestHeapTracker_LowersGCPercent(t *testing.T) {
	t.Parallel()
	for liveMiB, want := range map[int64]int{0: 100, 10: 100, 32: 100, 64: 56, 400: 14, 4096: 7} {
		var h heapTracker
		if got, shrunk := h.observe(memstats.Stats{LiveBytes: liveMiB << 20}); got != want || shrunk {
			t.Errorf("%d MiB: GOGC %d, fallen %v, want %d", liveMiB, got, shrunk, want)
		}
	}
}

func TestHeapTracker_ReleasesOncePerDrop(t *testing.T) {
	t.Parallel()
	var h heapTracker
	for i, ticker := range []struct {
		liveMiB int64
		shrunk  bool
	}{{400, false}, {300, false}, {150, true}, {150, false}, {100, false}, {60, true}, {20, false}} {
		if _, shrunk := h.observe(memstats.Stats{LiveBytes: ticker.liveMiB << 20}); shrunk != ticker.shrunk {
			t.Errorf("look %d, at %d MiB: fallen %v", i, ticker.liveMiB, shrunk)
		}
	}
}

func TestHeapTracker_BusyCollectorBorrowsFreeMemory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		liveMiB, garbageMiB, scannedMiB, limitMiB int64
		busy, ordinary                            int
	}{
		"large node":  {liveMiB: 128, scannedMiB: 64, limitMiB: 4096, busy: 131, ordinary: 31},
		"medium node": {liveMiB: 128, scannedMiB: 64, limitMiB: 1024, busy: 75, ordinary: 31},
		"small node":  {liveMiB: 128, scannedMiB: 64, limitMiB: 224, busy: 31, ordinary: 31},
		"garbage":     {liveMiB: 128, garbageMiB: 40, scannedMiB: 40, limitMiB: 4096, busy: 31, ordinary: 31},
		"no pointers": {liveMiB: 128, limitMiB: 4096, busy: 31, ordinary: 31},
	} {
		var h heapTracker
		stats := memstats.Stats{
			LiveBytes: c.liveMiB << 20, ScannableBytes: c.scannedMiB << 20, LimitBytes: c.limitMiB << 20,
			ObjectBytes: (c.liveMiB + c.garbageMiB) << 20, GCTime: 100 * time.Millisecond,
		}
		for poll := range busyPolls {
			if got, _ := h.observe(stats); got != c.busy {
				t.Errorf("%s: GOGC is %d at poll %d, want %d", name, got, poll, c.busy)
			}
			stats.GCTime += time.Millisecond
		}
		if got, _ := h.observe(stats); got != c.ordinary {
			t.Errorf("%s: GOGC is %d afterwards, want %d", name, got, c.ordinary)
		}
	}
}

func TestHeapTracker_StacksBorrowOnlyPlentifulMemory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		liveMiB, stackMiB, limitMiB int64
		gcTime                      time.Duration
		wantGrowthMiB               int64
	}{
		"some connections": {liveMiB: 100, stackMiB: 2, limitMiB: 896, gcTime: time.Second, wantGrowthMiB: 128},
		"many connections": {liveMiB: 100, stackMiB: 20, limitMiB: 896, gcTime: time.Second, wantGrowthMiB: 180},
		"large machine":    {liveMiB: 100, stackMiB: 20, limitMiB: 24_000, gcTime: time.Second, wantGrowthMiB: 192},
		"idle connections": {liveMiB: 100, stackMiB: 20, limitMiB: 896, wantGrowthMiB: 38},
		"small node":       {liveMiB: 100, stackMiB: 20, limitMiB: 448, gcTime: time.Second, wantGrowthMiB: 38},
		"nearly full node": {liveMiB: 600, stackMiB: 20, limitMiB: 896, gcTime: time.Second, wantGrowthMiB: 66},
	} {
		var h heapTracker
		percent, _ := h.observe(memstats.Stats{
			LiveBytes: c.liveMiB << 20, ScannedStackBytes: c.stackMiB << 20, LimitBytes: c.limitMiB << 20, GCTime: c.gcTime,
		})
		if got := c.liveMiB * int64(percent) / 100; got != c.wantGrowthMiB {
			t.Errorf("%s: the heap may grow by %d MiB, want %d", name, got, c.wantGrowthMiB)
		}
	}
}

func TestHeapTracker_KeepsHeadroomWhileGarbageHidesScannedBytes(t *testing.T) {
	t.Parallel()
	var h heapTracker
	stats := memstats.Stats{LiveBytes: 128 << 20, ScannableBytes: 64 << 20, LimitBytes: 4096 << 20, GCTime: time.Second}
	want, _ := h.observe(stats)
	stats.ObjectBytes = 2 * stats.LiveBytes
	if got, _ := h.observe(stats); got != want {
		t.Errorf("got GOGC %d, want %d as without the garbage", got, want)
	}
}

func TestMemoryLimit_LeavesRoomForExecutable(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	original := debug.SetMemoryLimit(-1) // only reads it
	defer debug.SetMemoryLimit(original)
	for nodeMiB, want := range map[int64]int64{128: 96, 256: 192, 1024: 896, 8192: 7936} {
		setMemoryLimit(nodeMiB << 20)
		if got := debug.SetMemoryLimit(-1) >> 20; got != want {
			t.Errorf("a node with %d MiB: got %d MiB, want %d", nodeMiB, got, want)
		}
	}
}
