package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Bounds on one AppendEntries request. See docs/adr/0202-size-of-append-requests.md.
const (
	// minAppendBytes is the lowest limit: some hundred tiny entries, and a quarter of a second at 2 Mbit/s.
	minAppendBytes = 64 << 10
	// unsplitBytes of raft's own entries may exceed the limit: the size of the largest entry (cluster.MaxEntryBytes).
	unsplitBytes = 512 << 10
	// maxAppendBytes bounds the memory for a request, and the follower's write.
	maxAppendBytes = 4 << 20
	// maxFilledEntries is more than a leader with a fast disk commits in a second.
	maxFilledEntries = 4096

	defaultAppendAllowance = 250 * time.Millisecond
)

// appendSizer adapts the entry data in a request to each follower's speed. Large requests make up for a long round
// trip or flush. But one that misses its timeout is sent again, so a follower behind a slow link needs small ones. It
// is safe for concurrent use.
type appendSizer struct {
	allowance time.Duration // see StreamConfig.AppendAllowance

	mu        sync.Mutex
	followers map[raft.ServerID]appendSize
}

type appendSize struct {
	limit   int           // in bytes, before the bounds
	latency time.Duration // of the last request that a lower limit would not have shrunk, or of a faster one since
}

// limit returns how many bytes of entry data the next request to a follower may have.
func (s *appendSizer) limit(id raft.ServerID) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(max(s.followers[id].limit, minAppendBytes), maxAppendBytes)
}

// observe records a request that the follower has accepted. The next may have as many bytes as it would receive at
// that speed in its latency plus the allowance, but at most twice as many. added is the number of entries that
// raft had not asked for.
func (s *appendSizer) observe(id raft.ServerID, entries []*raft.Log, added int, took time.Duration) {
	if len(entries) == 0 {
		return
	}
	bytes := dataBytes(entries)
	s.mu.Lock()
	defer s.mu.Unlock()
	latency := took
	if bytes > unsplitBytes || (added > 0 && bytes > minAppendBytes) {
		latency = min(took, s.followers[id].latency)
	}
	target := latency + s.allowance
	growth := target.Seconds() / max(took, target/2).Seconds()
	halfEntry := bytes / len(entries) / 2 // rounds to the nearest number of entries, or one large entry would stay alone
	s.followers[id] = appendSize{limit: int(growth*float64(bytes)) + halfEntry, latency: latency}
}

// reset returns to the smallest requests for a follower.
func (s *appendSizer) reset(id raft.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.followers, id)
}

func dataBytes(entries []*raft.Log) (bytes int) {
	for _, entry := range entries {
		bytes += len(entry.Data)
	}
	return bytes
}
