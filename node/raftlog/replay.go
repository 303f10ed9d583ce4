package raftlog

import (
	"errors"
	"io"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// Replay gives m all that the data folder of a stopped node holds. See cluster.Replay.
func Replay(dir string, keys encryption.Keyring, m *fsm.Machine) (cluster.Replayed, error) {
	return cluster.Replay(dir, keys, replayed{m})
}

// replayed is a machine whose results nobody waits for.
type replayed struct{ fsm *fsm.Machine }

func (m replayed) Apply(entries []cluster.Entry) error {
	for _, e := range entries {
		if _, err := m.fsm.Apply(e.Index, e.Term, e.Data); err != nil {
			return err
		}
	}
	return nil
}

func (m replayed) Established(cluster.Leadership)         {}
func (m replayed) Snapshot() (cluster.Snapshot, error)    { return nil, errors.ErrUnsupported }
func (m replayed) Restore(r io.Reader, _, _ uint64) error { return m.fsm.Restore(r) }
