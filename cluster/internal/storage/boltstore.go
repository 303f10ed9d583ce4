package storage

import (
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// mappedBytes is how much may be appended before the process lets go of the pages of raft.db.
const mappedBytes = 4 << 20

// boltStore is a raft-boltdb that occupies little memory. Bolt reads its file through a mapping. Each page that it has
// read counts as memory of the process, until the file is as good as loaded: a hundred megabytes and more. So the
// process lets go of the pages now and then. The system keeps them in its cache as long as it has room.
type boltStore struct {
	*raftboltdb.BoltStore
	path     string       // absolute, without links; "" = not known
	mapping  sync.RWMutex // writes may move the mapping, and hold it for reading
	appended atomic.Int64 // bytes since the pages were let go of
}

func newBoltStore(store *raftboltdb.BoltStore, path string) *boltStore {
	if path, _ = filepath.Abs(path); path != "" {
		path, _ = filepath.EvalSymlinks(path)
	}
	return &boltStore{BoltStore: store, path: path}
}

// StoreLog implements raft.LogStore.
func (s *boltStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s *boltStore) StoreLogs(logs []*raft.Log) error {
	if err := s.write(func() error { return s.BoltStore.StoreLogs(logs) }); err != nil {
		return err
	}
	bytes := 0
	for _, log := range logs {
		bytes += entryBytes(log)
	}
	if s.appended.Add(int64(bytes)) >= mappedBytes {
		s.forgetPages()
	}
	return nil
}

// DeleteRange implements raft.LogStore. It reads the pages of all that it deletes.
func (s *boltStore) DeleteRange(first, last uint64) error {
	if err := s.write(func() error { return s.BoltStore.DeleteRange(first, last) }); err != nil {
		return err
	}
	s.forgetPages()
	return nil
}

// Set implements raft.StableStore.
func (s *boltStore) Set(key, value []byte) error {
	return s.write(func() error { return s.BoltStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *boltStore) SetUint64(key []byte, value uint64) error {
	return s.write(func() error { return s.BoltStore.SetUint64(key, value) })
}

func (s *boltStore) write(do func() error) error {
	s.mapping.RLock()
	defer s.mapping.RUnlock()
	return do()
}

// forgetPages lets go of the pages. No write may run meanwhile: where the mapping was, something else could be.
func (s *boltStore) forgetPages() {
	s.mapping.Lock()
	defer s.mapping.Unlock()
	s.appended.Store(0)
	if s.path != "" {
		forgetMapped(s.path)
	}
}
