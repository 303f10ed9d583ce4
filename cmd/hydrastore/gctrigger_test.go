package main

import (
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/hydrastore/hydrastore/internal/memstats"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestGCTrigger_AddsRunwayIfMarkingIsLongAndMemoryIsFree(t *testing.T) {
	t.Parallel()
	const gcPercent = 50
	for name, c := range map[string]struct {
		liveMiB, scannedMiB, stackMiB, limitMiB int64
		wantPercent                             int
		wantAfterMiB                            int64
	}{
		"plain keys":       {liveMiB: 80, scannedMiB: 40, limitMiB: 896, wantPercent: 210, wantAfterMiB: 36},
		"connections":      {liveMiB: 60, stackMiB: 20, limitMiB: 896, wantPercent: 210, wantAfterMiB: 36},
		"little is free":   {liveMiB: 80, scannedMiB: 40, limitMiB: 376, wantPercent: 130, wantAfterMiB: 36},
		"large heap":       {liveMiB: 800, scannedMiB: 400, limitMiB: 8000, wantPercent: 100, wantAfterMiB: 360},
		"no pointers":      {liveMiB: 80, scannedMiB: 1, limitMiB: 896, wantPercent: gcPercent},
		"small node":       {liveMiB: 80, scannedMiB: 40, limitMiB: 375, wantPercent: gcPercent},
		"beyond the limit": {liveMiB: 800, scannedMiB: 400, limitMiB: 896, wantPercent: gcPercent},
		"no collection":    {scannedMiB: 40, limitMiB: 896, wantPercent: gcPercent},
	} {
		var trigger gcTrigger
		got := trigger.addRunway(memstats.Stats{
			LiveBytes: c.liveMiB << 20, ScannableBytes: c.scannedMiB << 20, ScannedStackBytes: c.stackMiB << 20,
			LimitBytes: c.limitMiB << 20,
		}, gcPercent)
		if got != c.wantPercent || trigger.afterBytes != c.wantAfterMiB<<20 {
			t.Errorf("%s: got GOGC %d and a collection after %d MiB, want %d and %d",
				name, got, trigger.afterBytes>>20, c.wantPercent, c.wantAfterMiB)
		}
	}
}

func TestGCTrigger_KeepsRunwayWhileGarbageHidesScannedBytes(t *testing.T) {
	t.Parallel()
	var trigger gcTrigger
	stats := memstats.Stats{LiveBytes: 80 << 20, ScannableBytes: 10 << 20, LimitBytes: 896 << 20}
	trigger.addRunway(stats, 50)
	stats.ObjectBytes = stats.LiveBytes + 19<<20
	for collections, want := range []int{210, 210, 50} {
		stats.GCCycles = uint64(collections)
		if got := trigger.addRunway(stats, 50); got != want {
			t.Errorf("after %d collections: got GOGC %d, want %d", collections, got, want)
		}
	}
}

func TestGCTrigger_DoesNotWakeIdleNode(t *testing.T) {
	t.Parallel()
	var trigger gcTrigger
	stats := memstats.Stats{LiveBytes: 80 << 20, ScannableBytes: 40 << 20, LimitBytes: 896 << 20}
	for allocated, want := range map[int64]bool{100 << 10: false, 10 << 20: true} {
		stats.AllocatedBytes += allocated
		trigger.addRunway(stats, 50)
		if polls := trigger.nextPoll() != nil; polls != want {
			t.Errorf("after allocations of %d bytes: polls: %t, want %t", allocated, polls, want)
		}
	}
}

func TestGCTrigger_StartsOneCollectionAtATime(t *testing.T) {
	t.Parallel()
	trigger := gcTrigger{afterBytes: 100}
	for _, poll := range []struct {
		name string
		now  allocations
		want bool
	}{
		{"too few allocations", allocations{bytes: 99}, false},
		{"enough allocations", allocations{bytes: 100}, true},
		{"before its collection begins", allocations{bytes: 110}, false},
		{"during its collection", allocations{bytes: 250, pauses: 1}, false},
		{"after its collection", allocations{bytes: 300, pauses: 2, collections: 1}, false},
		{"during the pacer's collection", allocations{bytes: 450, pauses: 3, collections: 1}, false},
		{"after the pacer's collection", allocations{bytes: 500, pauses: 4, collections: 2}, false},
		{"enough allocations again", allocations{bytes: 600, pauses: 4, collections: 2}, true},
	} {
		if got := trigger.startsCollection(poll.now); got != poll.want {
			t.Errorf("%s: got %t, want %t", poll.name, got, poll.want)
		}
	}
}

// It is not parallel, because it turns the pacer off.
func TestGCTrigger_CollectsAfterItsAllocations(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	trigger := gcTrigger{afterBytes: 32 << 20}
	trigger.collectIfDue()
	before := readAllocations()
	runtime.KeepAlive(make([]byte, trigger.afterBytes))
	trigger.collectIfDue()
	testutil.Eventually(t, "a collection with its two pauses", func() bool {
		now := readAllocations()
		return now.collections == before.collections+1 && now.pauses >= before.pauses+2
	})
}
