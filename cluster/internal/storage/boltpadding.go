package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// bbolt copies a whole leaf at each change, and splits no leaf of up to four keys (node.splitTwo in v1.5.0). An append
// would thus write the entries before it again, and a login would wait for megabytes of another caller. So empty
// records follow large entries, and form the leaf that the next append changes. docs/adr/0193 has the alternatives.

const (
	// paddingRecords make bbolt split the leaf of the entry before them, wherever that entry is in it.
	paddingRecords = 4
	// paddedEntryBytes is the size from which an entry is padded. Padding takes up to two pages of 4 KiB, a quarter of it.
	paddedEntryBytes = 32 << 10

	// The key of an entry is keyBase + index*keysPerIndex. Its padding has the following keys. keyBase distinguishes these
	// keys from plain indexes.
	keyBase      uint64 = 1 << 63
	keysPerIndex        = 8
	maxLogIndex         = keyBase/keysPerIndex - 1
)

// ErrLogFormat means that raft.db holds a log that this build cannot read. Open returns it.
var ErrLogFormat = errors.New("the log has an unsupported format")

// paddedBoltStore is a raft-boltdb store that writes each large entry once. raft-boltdb uses raft.Log.Index as the key,
// so that field holds the key in the stored records.
type paddedBoltStore struct{ *raftboltdb.BoltStore }

// keyOfIndex requires an index of at most maxLogIndex.
func keyOfIndex(index uint64) uint64 { return keyBase + index*keysPerIndex }

// indexOfKey takes the key of an entry or of its padding, or 0 for an empty log.
func indexOfKey(key uint64) (uint64, error) {
	switch {
	case key == 0:
		return 0, nil
	case key < keyBase:
		return 0, fmt.Errorf("%w: start the build that wrote it, or let the node rejoin with an empty directory",
			ErrLogFormat)
	}
	return (key - keyBase) / keysPerIndex, nil
}

// FirstIndex implements raft.LogStore.
func (s paddedBoltStore) FirstIndex() (uint64, error) {
	key, err := s.BoltStore.FirstIndex()
	if err != nil {
		return 0, err
	}
	return indexOfKey(key)
}

// LastIndex implements raft.LogStore.
func (s paddedBoltStore) LastIndex() (uint64, error) {
	key, err := s.BoltStore.LastIndex()
	if err != nil {
		return 0, err
	}
	return indexOfKey(key)
}

// GetLog implements raft.LogStore.
func (s paddedBoltStore) GetLog(index uint64, log *raft.Log) error {
	if index > maxLogIndex {
		return raft.ErrLogNotFound
	}
	if err := s.BoltStore.GetLog(keyOfIndex(index), log); err != nil {
		return err
	}
	log.Index = index
	return nil
}

// StoreLog implements raft.LogStore.
func (s paddedBoltStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It writes the entries and their padding in one transaction.
func (s paddedBoltStore) StoreLogs(logs []*raft.Log) error {
	records := make([]*raft.Log, 0, len(logs)+paddingRecords)
	for _, log := range logs {
		if log.Index > maxLogIndex {
			return fmt.Errorf("store log entry %d: the highest index is %d", log.Index, maxLogIndex)
		}
		record := *log // Raft's other goroutines read the original
		record.Index = keyOfIndex(log.Index)
		records = append(records, &record)
	}
	if slices.ContainsFunc(logs, needsPadding) {
		lastKey := records[len(records)-1].Index
		for i := range uint64(paddingRecords) {
			records = append(records, &raft.Log{Index: lastKey + 1 + i})
		}
	}
	return s.BoltStore.StoreLogs(records)
}

func needsPadding(log *raft.Log) bool { return entryBytes(log) >= paddedEntryBytes }

// DeleteRange implements raft.LogStore. It also deletes the padding of the entries.
func (s paddedBoltStore) DeleteRange(first, last uint64) error {
	last = min(last, maxLogIndex)
	if first > last {
		return nil
	}
	return s.BoltStore.DeleteRange(keyOfIndex(first), keyOfIndex(last)+(keysPerIndex-1))
}
