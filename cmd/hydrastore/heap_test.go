package main

import "testing"

func TestHeapTracker_LowersGCPercent(t *testing.T) {
	t.Parallel()
	for liveMiB, want := range map[uint64]int{0: 100, 10: 100, 32: 100, 64: 56, 400: 14, 4096: 7} {
		var h peakHeapTracker
		if got, shrunk := h.observeLiveHeap(liveMiB << 20); got != want || shrunk {
			t.Errorf("%d MiB: GOGC %d, fallen %v, want %d", liveMiB, got, shrunk, want)
		}
	}
}

func TestHeapTracker_ReleasesOncePerDrop(t *testing.T) {
	t.Parallel()
	var h peakHeapTracker
	for i, ticker := range []struct {
		liveMiB uint64
		shrunk  bool
	}{{400, false}, {300, false}, {150, true}, {150, false}, {100, false}, {60, true}, {20, false}} {
		if _, shrunk := h.observeLiveHeap(ticker.liveMiB << 20); shrunk != ticker.shrunk {
			t.Errorf("look %d, at %d MiB: fallen %v", i, ticker.liveMiB, shrunk)
		}
	}
}
