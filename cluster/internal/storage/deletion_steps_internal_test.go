package storage

import (
	"testing"
	"time"
)

func TestDeletionSteps_FollowCostOfEntries(t *testing.T) {
	t.Parallel()
	for name, disk := range map[string]struct {
		syncs, perEntry  time.Duration
		minSize, maxSize uint64 // of the later steps
	}{
		"cached entries":             {time.Millisecond, 2 * time.Microsecond, 2048, 2048},
		"cached entries, slow syncs": {40 * time.Millisecond, 2 * time.Microsecond, 2048, 2048},
		"reads from a local SSD":     {time.Millisecond, 50 * time.Microsecond, 200, 400},
		"reads from a network disk":  {5 * time.Millisecond, time.Millisecond, 64, 128},
	} {
		steps := newDeletionSteps()
		for i := range 20 {
			if isSettled := i >= 5; steps.entries > disk.maxSize || (isSettled && steps.entries < disk.minSize) {
				t.Errorf("%s: step %d has %d entries, want %d to %d", name, i, steps.entries, disk.minSize, disk.maxSize)
			}
			steps.observe(disk.syncs + time.Duration(steps.entries)*disk.perEntry)
		}
	}
}

func TestDeletionSteps_ShrinkAfterOneSlowStep(t *testing.T) {
	t.Parallel()
	steps := newDeletionSteps()
	for range 10 {
		steps.observe(time.Millisecond)
	}
	steps.observe(time.Second)
	if steps.entries != minStepEntries {
		t.Errorf("the next step has %d entries, want %d", steps.entries, minStepEntries)
	}
}
