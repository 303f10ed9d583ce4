package batching_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
)

// gaugedLog is a log whose batches take a fixed latency, and then a time for each command, one batch at a time.
type gaugedLog struct {
	latency, perCommand time.Duration

	turn     chan struct{}
	inFlight atomic.Int64 // commands
}

func (l *gaugedLog) deliver(b *batching.Batch) {
	commands := b.MarkSent()
	l.inFlight.Add(int64(len(commands)))
	time.Sleep(l.latency)
	l.turn <- struct{}{}
	time.Sleep(time.Duration(len(commands)) * l.perCommand)
	<-l.turn
	l.inFlight.Add(-int64(len(commands)))
	commands.Complete(1, make([]*fsmpb.Result, len(commands)))
}

// Each write declares 1 ms, so a full window holds 20, and the smallest 4. Time is simulated.
func TestOutbox_WindowFollowsQueuingDelay(t *testing.T) {
	t.Parallel()
	const fast, slow, distant = 200 * time.Microsecond, 5 * time.Millisecond, 100 * time.Millisecond
	for name, c := range map[string]struct {
		latency, perCommand time.Duration
		otherWritesFor      time.Duration
		batches             int
		least, most         int64
	}{
		"slow log":         {0, slow, 6 * time.Second, 16, 4, 8},
		"no other group":   {0, slow, 0, 16, 20, 20},
		"other group left": {0, slow, time.Second, 16, 20, 20},
		"fast log":         {time.Millisecond, fast, 6 * time.Second, 16, 20, 21},
		"distant log":      {distant, fast, 6 * time.Second, 16, 20, 21},
		"one batch":        {0, slow, 6 * time.Second, 1, 9, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			limits := defaultLimits()
			limits.BatchesInFlight = c.batches
			log := &gaugedLog{latency: c.latency, perCommand: c.perCommand, turn: make(chan struct{}, 1)}
			o := newOutbox(limits, log.deliver)
			go offer(o, "blog", 250*time.Millisecond, c.otherWritesFor)
			go offer(o, "shop", 150*time.Microsecond, 6*time.Second)
			time.Sleep(5 * time.Second)
			var peak int64
			for range 1000 {
				time.Sleep(time.Millisecond)
				peak = max(peak, log.inFlight.Load())
			}
			if peak < c.least || peak > c.most {
				t.Errorf("%s: up to %d writes were in flight, want %d to %d", name, peak, c.least, c.most)
			}
			time.Sleep(time.Minute) // the backlog ends
		})
	}
}
