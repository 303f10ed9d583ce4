package fsm

import "github.com/hydrastore/hydrastore/session"

// Selection describes active sessions that this node serves.
type Selection struct {
	Filter session.Filter
	// Match is a further condition; nil = none. It runs under the state's lock, so it must not block or call the Machine.
	Match func(id session.ID, number uint64) bool
}

// IDScan finds the IDs of a Selection in creation order, and copies nothing else. It serves one goroutine.
type IDScan struct {
	machine         *Machine
	selection       Selection
	nextSeq, maxSeq uint64
	done            bool
}

// NewIDScan returns a scan of the sessions up to the sequence number maxSeq; 0 = no bound.
func (m *Machine) NewIDScan(s Selection, maxSeq uint64) *IDScan {
	return &IDScan{machine: m, selection: s, maxSeq: maxSeq}
}

// Step examines the next MaxScan sessions, and appends the selected ones to ids.
func (s *IDScan) Step(ids []session.ID) []session.ID {
	collect := func(slot sessionSlot) bool {
		r := stateOf(s.machine).sessions.at(slot)
		if s.selection.Match == nil || s.selection.Match(r.id, r.number) {
			ids = append(ids, r.id)
		}
		return true
	}
	_, s.nextSeq, s.done = runListing(s.machine, s.selection.Filter, sessionListing{
		nextSeq: s.nextSeq, maxSeq: s.maxSeq, budget: MaxScan, visible: s.machine.servedByThisNodeFilter(), onMatch: collect,
	})
	return ids
}

// Done reports whether all sessions have been examined.
func (s *IDScan) Done() bool { return s.done }
