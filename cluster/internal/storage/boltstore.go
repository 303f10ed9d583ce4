package storage

import (
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// releaseEveryBytes is how much is appended or read between releases of the mapped pages of raft.db.
const releaseEveryBytes = 4 << 20

// boltStore is a raft-boltdb store with a small resident set. Bolt reads its file through mmap, and every page read
// counts toward the process's memory, eventually a hundred megabytes or more. boltStore therefore releases the pages
// periodically. The kernel keeps them in its page cache while it can.
type boltStore struct {
	paddedBoltStore
	path     string       // absolute, symlinks resolved; "" if unknown
	mapping  sync.RWMutex // read-locked by writes, which may remap the file
	accessed atomic.Int64 // bytes since the last release
}

func newBoltStore(store *raftboltdb.BoltStore, path string) *boltStore {
	if path, _ = filepath.Abs(path); path != "" {
		path, _ = filepath.EvalSymlinks(path)
	}
	return &boltStore{paddedBoltStore: paddedBoltStore{store}, path: path}
}

// GetLog implements raft.LogStore. A restart reads the whole log before it appends anything.
func (s *boltStore) GetLog(index uint64, log *raft.Log) error {
	if err := s.paddedBoltStore.GetLog(index, log); err != nil {
		return err
	}
	accessed := s.accessed.Add(int64(entryBytes(log)))
	if accessed >= releaseEveryBytes && s.mapping.TryLock() { // a read must not wait for a write
		defer s.mapping.Unlock()
		s.releaseMappedMemoryLocked()
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (s *boltStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s *boltStore) StoreLogs(logs []*raft.Log) error {
	if err := s.write(func() error { return s.paddedBoltStore.StoreLogs(logs) }); err != nil {
		return err
	}
	bytes := 0
	for _, log := range logs {
		bytes += entryBytes(log)
	}
	if s.accessed.Add(int64(bytes)) >= releaseEveryBytes {
		s.releaseMappedMemory()
	}
	return nil
}

// DeleteRange implements raft.LogStore. Bolt reads the pages of every entry that it deletes, which makes them resident.
func (s *boltStore) DeleteRange(first, last uint64) error {
	if err := s.write(func() error { return s.paddedBoltStore.DeleteRange(first, last) }); err != nil {
		return err
	}
	s.releaseMappedMemory()
	return nil
}

// Set implements raft.StableStore.
func (s *boltStore) Set(key, value []byte) error {
	return s.write(func() error { return s.paddedBoltStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *boltStore) SetUint64(key []byte, value uint64) error {
	return s.write(func() error { return s.paddedBoltStore.SetUint64(key, value) })
}

func (s *boltStore) write(do func() error) error {
	s.mapping.RLock()
	defer s.mapping.RUnlock()
	return do()
}

// releaseMappedMemory releases the mapped pages. It excludes writes, because after a remap the address range could hold
// something else.
func (s *boltStore) releaseMappedMemory() {
	s.mapping.Lock()
	defer s.mapping.Unlock()
	s.releaseMappedMemoryLocked()
}

func (s *boltStore) releaseMappedMemoryLocked() {
	s.accessed.Store(0)
	if s.path != "" {
		releaseMappedPages(s.path)
	}
}
