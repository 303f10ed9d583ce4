package raftlog

import (
	"errors"
	"io"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// Replay applies a stopped node's data directory to m. See cluster.Replay.
func Replay(dir string, keys encryption.Keyring, m *fsm.Machine) (cluster.ReplayResult, error) {
	return cluster.Replay(dir, keys, replayMachine{m})
}

// replayMachine applies entries and discards their results.
type replayMachine struct{ fsm *fsm.Machine }

func (m replayMachine) Apply(entries []cluster.Entry) error {
	for _, e := range entries {
		if _, err := m.fsm.Apply(e.Index, e.Term, e.Data); err != nil {
			return err
		}
	}
	return nil
}

func (m replayMachine) Established(cluster.Leadership)         {}
func (m replayMachine) Snapshot() (cluster.Snapshot, error)    { return nil, errors.ErrUnsupported }
func (m replayMachine) Restore(r io.Reader, _, _ uint64) error { return m.fsm.Restore(r) }
