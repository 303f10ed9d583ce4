package node

import (
	"fmt"
	"io"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node/raftlog"
)

// RecoveredState is the cluster state found in the data directory of a stopped node.
type RecoveredState struct {
	Dir      string
	Time     time.Time // time of the last log entry, by the cluster's clock
	Index    uint64    // of the last entry
	Users    int       // with an account
	Sessions int
	Others   []string // peer addresses of the other members

	cluster string
	keys    encryption.Keyring
	state   fsm.Snapshot
}

// Recover reads the data directory of a stopped node. The node can still be started from it afterwards.
func Recover(dir string, keys encryption.Keyring) (*RecoveredState, error) {
	m := fsm.New(fsm.Options{})
	found, err := raftlog.Replay(dir, keys, m)
	if err != nil {
		return nil, fmt.Errorf("read the data directory %s: %w", dir, err)
	}
	if m.MigrationPhase() == fsm.PhaseRestoring {
		return nil, fmt.Errorf(
			"%s holds an unfinished migration or restore; repeat that instead",
			dir,
		)
	}
	s := m.Snapshot()
	return &RecoveredState{
		Dir: dir, Time: s.Time(),
		Index: found.Index, Users: s.AccountCount(), Sessions: s.SessionCount(), Others: found.Others,
		cluster: found.ClusterID, state: s, keys: keys,
	}, nil
}

// WriteBackup writes the state as a backup, encrypted with the current key.
func (r *RecoveredState) WriteBackup(w io.Writer) error {
	return backup.Write(w, r.cluster, r.state, r.keys)
}
