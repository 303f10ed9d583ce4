package fsm

import "github.com/hydrastore/hydrastore/fsm/internal/table"

// WallOffset is the wall clock minus the replicated clock, in milliseconds.
type WallOffset = table.WallOffset

// WallOffset returns the offset that the leader has last replicated. It takes no lock.
func (m *Machine) WallOffset() WallOffset { return m.summary.Load().WallOffset }
