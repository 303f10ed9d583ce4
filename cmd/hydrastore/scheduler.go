package main

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"time"
)

// Go's scheduler has no priorities, and polls the network only every 10 ms while all its threads are busy. One caller's
// computations then delay each step of every other request. The kernel prefers a thread that has just woken up. So a
// congested node oversubscribes its CPUs, which costs about a tenth more CPU time for short requests (ADR 192).
const (
	spareThreads = 6 // more than the slots of all kinds that one application gets on a small node

	congestionPollInterval = 100 * time.Millisecond
	recentWeight           = 0.8 // of the earlier intervals, so that the last half second counts most

	// The run queue is congested if maxSlowPart of the recent waits for a thread took slowWait or longer. That part is
	// below 1 % with 2,000 page views a second on two cores, and was 3 to 32 % in four cases of bench -pressure.
	slowWait    = 2 * time.Millisecond
	maxSlowPart = 0.03
	// minSlowWaits keeps chance out of it on a quiet node. The runtime samples one wait in eight.
	minSlowWaits = 5

	// oversubscriptionTime counts from the last congestion. The spare threads can hide one that continues.
	oversubscriptionTime = 10 * time.Second
)

// tuneScheduler raises GOMAXPROCS while goroutines wait long for a thread, until ctx is done. It does nothing if
// GOMAXPROCS is set, or lowered by a container's CPU limit: further threads would only use up that limit sooner.
func tuneScheduler(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	ticker := time.NewTicker(congestionPollInterval)
	defer ticker.Stop()
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	var tracker congestionTracker
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		metrics.Read(sample)
		congested := tracker.observe(sample[0].Value.Float64Histogram(), time.Now())
		switch threads, cpus := runtime.GOMAXPROCS(0), runtime.NumCPU(); { // each change briefly stops the world
		case congested && threads == cpus:
			runtime.GOMAXPROCS(cpus + spareThreads)
		case !congested && threads > cpus:
			runtime.SetDefaultGOMAXPROCS()
		}
	}
}

// congestionTracker recognizes congestion in the scheduler's latencies. The zero value is ready.
type congestionTracker struct {
	waits, slowWaits recentCount
	until            time.Time // when the last congestion is oversubscriptionTime ago
}

// observe takes the cumulative latencies after each congestionPollInterval. It reports whether the run queue was
// congested within the last oversubscriptionTime.
func (t *congestionTracker) observe(latencies *metrics.Float64Histogram, now time.Time) bool {
	firstSlow, _ := slices.BinarySearch(latencies.Buckets, slowWait.Seconds())
	t.waits.update(latencies.Counts)
	t.slowWaits.update(latencies.Counts[firstSlow:])
	if t.slowWaits.recent >= max(minSlowWaits, maxSlowPart*t.waits.recent) {
		t.until = now.Add(oversubscriptionTime)
	}
	return now.Before(t.until)
}

// recentCount is the growth of some buckets of a histogram, in which earlier intervals weigh exponentially less.
type recentCount struct {
	total  uint64
	recent float64
}

func (c *recentCount) update(buckets []uint64) {
	var total uint64
	for _, count := range buckets {
		total += count
	}
	c.recent = recentWeight*c.recent + float64(total-c.total)
	c.total = total
}
