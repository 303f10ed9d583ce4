package redis

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacedCall_CoalescesAndKeepsLastCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		p := pacedCall{interval: time.Second, f: func() { runs.Add(1) }}
		for range 1000 {
			p.call()
		}
		if runs.Load() != 1 {
			t.Errorf("ran %d times at once, want 1", runs.Load())
		}
		time.Sleep(time.Minute)
		if runs.Load() != 2 {
			t.Errorf("ran %d times in all, want 2", runs.Load())
		}
	})
}
