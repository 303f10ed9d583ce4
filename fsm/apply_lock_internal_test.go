package fsm

import (
	"sync"
	"testing"
	"time"
)

func TestApplyLock_KeptAsLongAsItWasAwaited(t *testing.T) {
	t.Parallel()
	const sliceTime = time.Millisecond
	for wait, want := range map[time.Duration]time.Duration{
		0:                    sliceTime,
		4 * time.Millisecond: 4 * time.Millisecond,
		time.Second:          maxLockExtension,
	} {
		var mu sync.RWMutex
		start := time.Unix(1, 0)
		clock := start
		mu.RLock()
		finishRead := sync.OnceFunc(func() {
			clock = clock.Add(wait)
			mu.RUnlock()
		})
		l := applyLock{mu: &mu, now: func() time.Time {
			defer finishRead()
			return clock
		}}
		for locked := true; locked; locked = !mu.TryRLock() {
			l.do(func() { clock = clock.Add(sliceTime) })
		}
		if got := clock.Sub(start) - wait; got != want {
			t.Errorf("after a wait of %v, the lock was held for %v, want %v", wait, got, want)
		}
	}
}
