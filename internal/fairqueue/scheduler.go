package fairqueue

import (
	"runtime"
	"sync"
	"time"
)

// scheduler is what paced work needs of Go's scheduler and the kernel's.
type scheduler struct {
	yield, pause func()
	contention   *contention
	// processTime converts a delay to the part of it in which this process has had a CPU. Only that part is made up for.
	// Under a CPU limit or beside other programs, a flood's own work takes several times its estimated cost in real time.
	// If that counted as a delay by others, the flood would extend its own time slices.
	processTime func(delay time.Duration) time.Duration
}

func newScheduler() scheduler {
	return scheduler{
		yield: runtime.Gosched, pause: Pause, contention: &processContention,
		processTime: newCPUMeter(processCPUTime).scale,
	}
}

// simulatedScheduler calls yield in place of both runtime.Gosched and Pause. Its process always has a CPU, and no
// contention.
func simulatedScheduler(yield func()) scheduler {
	return scheduler{yield: yield, pause: yield, contention: new(contention), processTime: realTime}
}

// reducedBy returns processTime for a backlog that makes up for less of a delay.
func (s scheduler) reducedBy(r reduction) func(time.Duration) time.Duration {
	return func(delay time.Duration) time.Duration { return r.apply(s.processTime(delay)) }
}

func realTime(delay time.Duration) time.Duration { return delay }

const (
	// cpuSampleInterval is the default period of a cgroup's CPU limit, so a sample includes its throttled part.
	cpuSampleInterval = 100 * time.Millisecond
	// minCPUShare keeps a node that has been idle from staying slow.
	minCPUShare = 0.25
)

// cpuMeter measures the share of one CPU that the process has recently used. It is safe for concurrent use.
type cpuMeter struct {
	clock func() (used time.Duration, known bool)

	mu        sync.Mutex
	sampledAt time.Time
	used      time.Duration // at sampledAt
	share     float64       // between the last two samples; minCPUShare to 1
}

func newCPUMeter(clock func() (time.Duration, bool)) *cpuMeter {
	used, _ := clock()
	return &cpuMeter{clock: clock, sampledAt: time.Now(), used: used, share: 1}
}

// scale multiplies d by the share. It skips the lock for a delay in which no other work of note has run.
func (m *cpuMeter) scale(d time.Duration) time.Duration {
	if d <= idlePause {
		return d
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.sampledAt) >= cpuSampleInterval {
		m.sampleLocked()
	}
	return time.Duration(float64(d) * m.share)
}

func (m *cpuMeter) sampleLocked() {
	used, known := m.clock()
	if !known {
		return
	}
	share := float64(used-m.used) / float64(time.Since(m.sampledAt))
	m.share = min(max(share, minCPUShare), 1)
	m.sampledAt = time.Now()
	m.used = used
}
