package storage

import (
	"sync"

	"github.com/hashicorp/raft"
)

// The newest entries are cached, because the leader's replicators and a follower's apply loop read each entry right
// after it is written. The cache is limited in entries and in bytes: with entries of 256 KiB, raft's LogCache of 512
// would pin up to 128 MiB. Older entries are read from the store.
const (
	cacheEntries = 1024
	cacheBytes   = 4 << 20
)

// logCache is a raft.LogStore that serves the newest entries from memory. It relies on snapshotConsistentLog's
// guarantee that entries are appended only at the end and deleted only from either end. Entries are shared with raft
// and immutable.
type logCache struct {
	raft.LogStore

	mu    sync.RWMutex
	ring  [cacheEntries]*raft.Log // by index modulo size
	first uint64                  // oldest cached index; empty if first > last
	last  uint64
	bytes int
}

func newLogCache(store raft.LogStore) *logCache { return &logCache{LogStore: store, first: 1} }

// GetLog implements raft.LogStore.
func (c *logCache) GetLog(index uint64, log *raft.Log) error {
	c.mu.RLock()
	if c.first <= index && index <= c.last {
		*log = *c.ring[index%cacheEntries]
		c.mu.RUnlock()
		return nil
	}
	c.mu.RUnlock()
	return c.LogStore.GetLog(index, log)
}

// LastIndex implements raft.LogStore. snapshotConsistentLog calls it before each append.
func (c *logCache) LastIndex() (uint64, error) {
	c.mu.RLock()
	last, known := c.last, c.first <= c.last
	c.mu.RUnlock()
	if known {
		return last, nil
	}
	return c.LogStore.LastIndex()
}

// StoreLog implements raft.LogStore.
func (c *logCache) StoreLog(log *raft.Log) error { return c.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (c *logCache) StoreLogs(logs []*raft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, log := range logs {
		c.push(log)
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (c *logCache) DeleteRange(first, last uint64) error {
	c.mu.Lock()
	c.evictRange(first, last)
	c.mu.Unlock()
	return c.LogStore.DeleteRange(first, last)
}

// push adds one entry at the end; the caller holds mu.
func (c *logCache) push(log *raft.Log) {
	if log.Index != c.last+1 {
		c.clear()
		c.first = log.Index
	}
	c.last = log.Index
	if c.last-c.first == cacheEntries {
		c.evictOldest()
	}
	c.ring[log.Index%cacheEntries] = log
	c.bytes += entryBytes(log)
	for c.bytes > cacheBytes && c.first < c.last {
		c.evictOldest()
	}
}

// evictOldest evicts the oldest entry. The caller holds mu.
func (c *logCache) evictOldest() {
	slot := &c.ring[c.first%cacheEntries]
	c.bytes -= entryBytes(*slot)
	*slot = nil
	c.first++
}

// evictRange evicts a deleted range, and all later entries if the range starts inside the cache. The caller holds mu.
func (c *logCache) evictRange(first, last uint64) {
	switch {
	case last < c.first || first > c.last:
	case first <= c.first:
		for c.first <= min(last, c.last) {
			c.evictOldest()
		}
	default:
		for ; c.last >= first; c.last-- {
			slot := &c.ring[c.last%cacheEntries]
			c.bytes -= entryBytes(*slot)
			*slot = nil
		}
	}
}

// clear evicts all entries. The caller holds mu.
func (c *logCache) clear() {
	for c.first <= c.last {
		c.evictOldest()
	}
}

// entryBytes returns the size of an entry's payload. All byte counts in this package use it.
func entryBytes(log *raft.Log) int { return len(log.Data) + len(log.Extensions) }
