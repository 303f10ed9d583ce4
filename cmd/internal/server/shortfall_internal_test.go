package server

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMemoryShortfall_QuietNodeMeasuresOnceMore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const neededMiB = 100
		collections := 0
		s := memoryShortfall{collect: func() { collections++ }}
		for _, step := range []struct {
			name     string
			after    time.Duration
			cycles   uint64
			spareMiB int64

			wantMiB         int64
			wantCollections int
		}{
			{name: "no shortfall", cycles: 1, spareMiB: 200},
			{name: "quiet without one", after: time.Minute, cycles: 1, spareMiB: 200},
			{name: "a burst", cycles: 2, spareMiB: 20, wantMiB: 80},
			{name: "it continues", after: staleShortfallAge, cycles: 3, spareMiB: 10, wantMiB: 90},
			{name: "it has ended", after: staleShortfallAge, cycles: 3, spareMiB: 10, wantMiB: 90, wantCollections: 1},
			{name: "a long collection", after: time.Minute, cycles: 3, spareMiB: 10, wantMiB: 90, wantCollections: 1},
			{name: "its result", cycles: 4, spareMiB: 95, wantMiB: 5, wantCollections: 1},
			{name: "a lasting shortfall", after: time.Minute, cycles: 4, spareMiB: 95, wantMiB: 5, wantCollections: 1},
		} {
			<-time.After(step.after)
			gotMiB := s.update(withSpare(step.cycles, step.spareMiB), neededMiB<<20) >> 20
			if gotMiB != step.wantMiB || collections != step.wantCollections {
				t.Errorf("%s: got %d MiB after %d collections, want %d after %d",
					step.name, gotMiB, collections, step.wantMiB, step.wantCollections)
			}
		}
	})
}
