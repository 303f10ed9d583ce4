package storage

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Stats holds the store's statistics since Open.
type Stats struct {
	// Append is the latency of log appends, from the call until the write is durable.
	Append LatencyStats
	// AppendedEntries and AppendedBytes count entries and their payload; one append has one or many entries.
	AppendedEntries, AppendedBytes uint64
	// LastSnapshot is the latest snapshot, written locally or received. It is zero if there is none.
	LastSnapshot SnapshotStats
	// DamagedSnapshots counts how often the newest snapshot was found damaged.
	DamagedSnapshots uint64
	// Failure is the error that stopped all writes, or nil.
	Failure error
}

// LatencyStats summarises durations.
type LatencyStats struct {
	Count uint64
	Sum   time.Duration
	Last  time.Duration
	Max   time.Duration // since Stats was last called
}

// SnapshotStats describes a snapshot.
type SnapshotStats struct {
	Index, Term uint64
	Bytes       int64
	At          time.Time // start time, UTC
}

// statsRecorder gathers Stats. Safe for concurrent use.
type statsRecorder struct {
	mu      sync.Mutex
	stats   Stats
	trigger *SnapshotTrigger
}

func (r *statsRecorder) recordAppend(logs []*raft.Log, took time.Duration) {
	bytes := 0
	for _, log := range logs {
		bytes += entryBytes(log)
	}
	r.trigger.recordAppend(len(logs), bytes)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.AppendedEntries += uint64(len(logs))
	r.stats.AppendedBytes += uint64(bytes)
	r.stats.Append.Count++
	r.stats.Append.Sum += took
	r.stats.Append.Last = took
	r.stats.Append.Max = max(r.stats.Append.Max, took)
}

func (r *statsRecorder) recordSnapshot(index, term uint64, bytes int64, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.LastSnapshot = SnapshotStats{Index: index, Term: term, Bytes: bytes, At: at}
}

func (r *statsRecorder) recordDamagedSnapshot() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.DamagedSnapshots++
}

func (r *statsRecorder) currentStats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stats
	r.stats.Append.Max = 0
	return s
}
