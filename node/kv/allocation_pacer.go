package kv

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/memstats"
	"github.com/hydrastore/hydrastore/node/internal/metric"
)

const (
	// allowancePerCycleBytes is what a flow may allocate during one garbage collection, above the memory limit.
	allowancePerCycleBytes = 16 << 20
	// maxCycleWait ends the wait for a collection. None may be running, if the live heap alone exceeds the limit.
	maxCycleWait = 500 * time.Millisecond
	// heapPollInterval is the longest time for which the statistics are used. One processor allocates a few MiB in it.
	heapPollInterval = 2 * time.Millisecond
)

// allocationPacer keeps long computations from outrunning the garbage collector. Go's memory limit is soft: the runtime
// gives the collector at most half of the processors, and lets the heap grow instead. So while the process exceeds that
// limit, a flow that has used its allowance waits for the current collection. It is safe for concurrent use.
//
// Go counts allocations only for the whole process. A flow is charged all that occur during its computations.
type allocationPacer struct {
	read    func() memstats.Stats
	started time.Time
	// fitsUntil is the end of the last statistics within the limit, as a time.Duration since started.
	fitsUntil atomic.Int64
	waited    atomic.Int64 // the sum of all waits, as a time.Duration

	mu      sync.Mutex
	cycles  uint64           // memstats.Stats.GCCycles during the charges
	charged map[string]int64 // bytes by flow
}

func newAllocationPacer(read func() memstats.Stats) *allocationPacer {
	return &allocationPacer{read: read, started: time.Now(), charged: map[string]int64{}}
}

// begin waits until flow may start a computation. The caller must call end after it. begin returns
// session.CodeOverloaded if ctx is done first.
func (p *allocationPacer) begin(ctx context.Context, flow string) (end func(), err error) {
	giveUpAt := time.Since(p.started) + maxCycleWait
	for {
		now := time.Since(p.started)
		if now < time.Duration(p.fitsUntil.Load()) {
			return func() {}, nil
		}
		before := p.read()
		if !before.ExceedsLimit() {
			p.fitsUntil.Store(int64(now + heapPollInterval))
			return func() {}, nil
		}
		if now >= giveUpAt || p.hasAllowance(flow, before.GCCycles) {
			return func() { p.charge(flow, before) }, nil
		}
		select {
		case <-time.After(heapPollInterval):
			p.waited.Add(int64(time.Since(p.started) - now))
		case <-ctx.Done():
			return nil, fairqueue.ErrOverloaded(longComputations)
		}
	}
}

func (p *allocationPacer) collect(out metric.SampleWriter) {
	out.Counter("allocation_wait_seconds_total",
		"Time for which scripts and large commands waited for the garbage collector, above Go's memory limit.",
		time.Duration(p.waited.Load()).Seconds())
}

func (p *allocationPacer) hasAllowance(flow string, cycles uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cycles > p.cycles || p.charged[flow] < allowancePerCycleBytes
}

// charge counts the allocations since before towards the current collection.
func (p *allocationPacer) charge(flow string, before memstats.Stats) {
	after := p.read()
	p.mu.Lock()
	defer p.mu.Unlock()
	if after.GCCycles > p.cycles {
		p.cycles = after.GCCycles
		clear(p.charged)
	}
	p.charged[flow] += after.AllocatedBytes - before.AllocatedBytes
}
