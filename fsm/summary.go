package fsm

import "github.com/hydrastore/hydrastore/session"

// Summary is the part of the state that can be read without the lock, such as what decides whether a node is ready.
type Summary struct {
	// RestoreGeneration is as in Machine.RestoreGeneration.
	RestoreGeneration uint64
	FormatLevel       uint32 // as in Machine.FormatLevel
	// Seeded is true once the default policy is stored.
	Seeded bool
	// Migration is as in Machine.MigrationStatus while the cluster is not open, and otherwise has only its phase.
	Migration  MigrationStatus
	WallOffset WallOffset
	// Loading is true while Restore runs. The other fields are those of the old state.
	Loading bool
}

// Summary returns the summary of the state after the last applied command. It takes no lock, so that a health check
// gets a response while the state is locked.
func (m *Machine) Summary() Summary { return *m.summary.Load() }

// publishSummary updates the results of Summary and ClockMS. The caller holds the write lock.
func (m *Machine) publishSummary() {
	s := stateOf(m)
	m.clockMS.Store(s.ClockMS)
	_, policy := s.policies.find(session.DefaultPolicyName)
	next := Summary{
		RestoreGeneration: s.history, FormatLevel: s.level, Seeded: policy != nil && policy.Version != 0,
		Migration: MigrationStatus{Phase: PhaseOpen}, WallOffset: s.WallOffset,
	}
	if !s.migration.isServing() {
		next.Migration = s.migrationStatus()
	}
	if last := m.summary.Load(); last == nil || *last != next {
		m.summary.Store(new(next))
	}
}
