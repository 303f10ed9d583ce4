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

// Recovered is what the data folder of a stopped node holds of its cluster.
type Recovered struct {
	Dir      string
	Time     time.Time // of the last entry, by the cluster's clock
	Index    uint64    // of the last entry
	Users    int       // with an account
	Sessions int
	Others   []string // peer addresses of the other members

	cluster string
	keys    encryption.Keyring
	state   *fsm.Snapshot
}

// Recover reads the data folder of a node that does not run. It changes nothing that the node would need.
func Recover(dir string, keys encryption.Keyring) (*Recovered, error) {
	m := fsm.New(fsm.Options{})
	found, err := raftlog.Replay(dir, keys, m)
	if err != nil {
		return nil, fmt.Errorf("read the data folder %s: %w", dir, err)
	}
	if m.Phase() == fsm.PhaseFilling {
		return nil, fmt.Errorf(
			"%s holds a part of another home's sessions: a move or a restore was under way; repeat that",
			dir,
		)
	}
	s := m.Snapshot()
	return &Recovered{
		Dir: dir, Time: time.UnixMilli(s.ClockMS()).
			UTC(),
		Index: found.Index, Users: s.Accounts(), Sessions: s.Sessions(), Others: found.Others,
		cluster: found.ClusterID, state: s, keys: keys,
	}, nil
}

// Save writes a backup of it, encrypted with the current key.
func (r *Recovered) Save(w io.Writer) error { return backup.Write(w, r.cluster, r.state, r.keys) }
