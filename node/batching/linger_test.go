package batching_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

func TestLinger_NeverDelaysLoneCaller(t *testing.T) {
	t.Parallel()
	var l batching.LingerPolicy
	for _, size := range []int{0, 1, 2, 3} {
		l.RecordBatch(size, 0, time.Second)
		if got := l.TargetSize(); got != 1 {
			t.Errorf("after a batch of %d a batch waits for %d commands, want 1", size, got)
		}
	}
}

func TestLinger_TargetSizeAndMaxDelay(t *testing.T) {
	t.Parallel()
	var l batching.LingerPolicy
	l.RecordBatch(60, 40, 2*time.Millisecond)
	if got := l.TargetSize(); got != 87 {
		t.Errorf("waits for %d commands, want 87", got)
	}
	if got := l.MaxDelay(); got != time.Millisecond {
		t.Errorf("waits %v, want half of the last batch's time", got)
	}
	l.RecordBatch(60, 40, time.Minute)
	if got := l.MaxDelay(); got != 3*time.Millisecond {
		t.Errorf("waits %v after a very slow batch, want 3ms", got)
	}
}

func TestLinger_ExtendsWhileCallersReturn(t *testing.T) {
	t.Parallel()
	const took = 2 * time.Millisecond
	l := batching.LingerPolicy{ExtendBelow: 80}
	l.RecordBatch(64, 0, took)
	if got := l.TargetSize(); got != 62 {
		t.Errorf("waits for %d of 64 callers, want 62", got)
	}
	for name, c := range map[string]struct {
		size int
		want time.Duration
	}{
		"all came back":      {64, 10 * time.Millisecond},
		"a third stayed out": {43, took},
	} {
		next := l
		next.RecordBatch(c.size, 64-c.size, took)
		if got := next.MaxDelay(); got != c.want {
			t.Errorf("%s: waits %v, want %v", name, got, c.want)
		}
	}
}

// Without probing, callers that need a longer wait would never arrive in time.
func TestLinger_ProbesPeriodically(t *testing.T) {
	t.Parallel()
	l := batching.LingerPolicy{ExtendBelow: 80}
	longer := 0
	for range 80 {
		l.RecordBatch(32, 32, time.Millisecond)
		if l.MaxDelay() > time.Millisecond {
			longer++
		}
	}
	if longer < 5 || longer > 15 {
		t.Errorf("%d of 80 batches waited longer than the last one took, want about 10", longer)
	}
}

func TestLinger_NotExtendedForFewOrManyCallers(t *testing.T) {
	t.Parallel()
	few, many := batching.LingerPolicy{ExtendBelow: 80}, batching.LingerPolicy{ExtendBelow: 80}
	few.RecordBatch(3, 0, time.Second)
	if got := few.TargetSize(); got != 1 {
		t.Errorf("after a batch of 3 a batch waits for %d commands, want 1", got)
	}
	many.RecordBatch(100, 0, time.Second)
	if got := many.MaxDelay(); got != 3*time.Millisecond {
		t.Errorf("after a batch of 100 a batch waits %v, want 3ms", got)
	}
}
