package cluster

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// busyMeter sums the time that one goroutine spends on a kind of work. The zero value is ready to use.
type busyMeter struct {
	mu       sync.Mutex
	finished time.Duration
	since    time.Time // start of the work in progress; zero = idle
}

func (m *busyMeter) begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.since = time.Now()
}

func (m *busyMeter) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.finished += time.Since(m.since)
	m.since = time.Time{}
}

// total includes the work in progress, which may never end. Any goroutine may call it.
func (m *busyMeter) total() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.since.IsZero() {
		return m.finished
	}
	return m.finished + time.Since(m.since)
}

// meteredLog is a raft.LogStore that measures its appends. Raft appends on its main loop only.
type meteredLog struct {
	raft.LogStore
	meter *busyMeter
}

// StoreLogs implements raft.LogStore.
func (l meteredLog) StoreLogs(logs []*raft.Log) error {
	l.meter.begin()
	defer l.meter.end()
	return l.LogStore.StoreLogs(logs)
}
