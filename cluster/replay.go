package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/progress"
	"github.com/hydrastore/hydrastore/internal/watermark"
)

// replayBatch is how many entries Replay applies at once.
const replayBatch = 64

// ReplayResult describes the cluster that a data directory belongs to.
type ReplayResult struct {
	ClusterID string
	NodeID    string
	Index     uint64   // of the last entry
	Others    []string // peer addresses of the other members
}

// Replay applies a stopped node's data directory to sm: the latest snapshot and the entire log after it. The last
// entries may be uncommitted. Replay contacts no peer and does not modify the log, vote or identity. It returns
// storage.ErrInUse if a process is using the directory.
func Replay(dir string, keys encryption.Keyring, sm StateMachine) (ReplayResult, error) {
	var out ReplayResult
	raw, err := os.ReadFile(filepath.Join(dir, identityFile))
	if errors.Is(err, fs.ErrNotExist) {
		return out, newError(CodeInvalid, "%s is not the data directory of a node: it has no %s", dir, identityFile)
	} else if err != nil {
		return out, fmt.Errorf("read identity: %w", err)
	}
	id, err := (&nodeIdentityStore{dir: dir}).decode(raw, true)
	if err != nil {
		return out, err
	}
	store, err := openWALOrBoltStorage(dir, keys)
	if err != nil {
		return out, err
	}
	r := &logReplayer{store: store, table: newMemberTable()}
	r.fsm = &raftFSM{
		sm: sm, self: id.NodeID, clusterID: func() string { return id.ClusterID }, table: r.table,
		applied:     new(watermark.Index),
		readBarrier: new(readBarrier), established: func(Leadership) {}, configured: func(raft.Configuration) {},
		fatal: func(err error) { r.failure = err }, loading: new(progress.Tracker), restoring: func() {},
	}
	err = errors.Join(r.run(), store.Close())
	out = ReplayResult{ClusterID: id.ClusterID, NodeID: id.NodeID, Index: r.fsm.index}
	for _, m := range r.table.all() {
		if m.GetId() != id.NodeID {
			out.Others = append(out.Others, m.GetPeerAddress())
		}
	}
	return out, err
}

// openWALOrBoltStorage opens a data directory with either kind of log store.
func openWALOrBoltStorage(dir string, keys encryption.Keyring) (*storage.Storage, error) {
	config := storage.Config{Dir: dir, Keys: keys, KeepKey: true, Fatal: func(error) {}} // nothing is written
	store, err := storage.Open(config)
	if errors.Is(err, storage.ErrLogKindMismatch) {
		config.LogStore = storage.LogStoreWAL
		return storage.Open(config)
	}
	return store, err
}

type logReplayer struct {
	store   *storage.Storage
	table   *memberTable
	fsm     *raftFSM
	failure error // of the state machine
}

func (r *logReplayer) run() error {
	if err := r.restore(); err != nil {
		return err
	}
	log := r.store.LogStore()
	first, err := log.FirstIndex()
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	last, err := log.LastIndex()
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	if first > r.fsm.index+1 {
		return fmt.Errorf("entries %d to %d of the log are missing", r.fsm.index+1, first-1)
	}
	for next := r.fsm.index + 1; next <= last; {
		var batch []*raft.Log
		for ; next <= last && len(batch) < replayBatch; next++ {
			entry := new(raft.Log)
			if err := log.GetLog(next, entry); err != nil {
				return fmt.Errorf("read log entry %d: %w", next, err)
			}
			batch = append(batch, entry)
		}
		r.fsm.ApplyBatch(batch)
		if r.failure != nil {
			return r.failure
		}
	}
	return nil
}

// restore restores the latest readable snapshot.
func (r *logReplayer) restore() error {
	list, err := r.store.SnapshotStore().List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	var failures []error
	for _, s := range list {
		_, source, err := r.store.SnapshotStore().Open(s.ID)
		if err == nil {
			err = errors.Join(r.fsm.Restore(source), source.Close())
		}
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("read snapshot %s: %w", s.ID, err))
	}
	return errors.Join(failures...)
}
