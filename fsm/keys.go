package fsm

import "github.com/hydrastore/hydrastore/session"

// keyState is what a presented key turns out to be.
type keyState uint8

const (
	keyUnknown keyState = iota // or its session is dead, or another node's
	keyCurrent
	keyInGrace // rotated, and works still
	// rotated, or a bound session's, and works no more: whoever presents it has stolen it, or was stolen from
	keySpent
)

// findRetired finds the session that a retired key belongs to, 0 when it is none.
func (s *state) findRetired(h session.KeyHash) uint32 {
	if s.sessions.byRetired.Len == 0 {
		return 0
	}
	return s.sessions.byRetired.Find(s.hasher.Random(h[:]), func(slot uint32) bool {
		p := s.keyHistoryOf(slot)
		return p.find(h) >= 0
	})
}

// keyTaken tells whether a key is, or was lately, some session's.
func (s *state) keyTaken(h session.KeyHash) bool { return s.findKey(h) != 0 || s.findRetired(h) != 0 }

// findAny finds the session of a key, whatever the key is good for at the clock, for a node at which it is presented.
func (s *state) findAny(h session.KeyHash, node string) (uint32, keyState) {
	slot, state := s.findKey(h), keyCurrent
	if slot == 0 {
		if slot = s.findRetired(h); slot == 0 {
			return 0, keyUnknown
		}
		state = keySpent
		if p := s.keyHistoryOf(slot); s.clock < p.retired[p.find(h)].graceMS {
			state = keyInGrace
		}
	} else if end := s.keyEnd(slot); end != 0 && s.clock >= end {
		state = keySpent
	}
	if s.sessions.recs.At(slot).ofApplication() || !s.alive(slot) || !s.servedBy(node, slot) {
		return 0, keyUnknown
	}
	return slot, state
}

// live finds the session that a key opens now at a node: 0 when there is none.
func (s *state) live(h session.KeyHash, node string) (uint32, keyState) {
	slot, state := s.findAny(h, node)
	if state == keySpent {
		return 0, keyUnknown
	}
	return slot, state
}

// present is live for a key that a command presents, from an address, which must not be wrong for the session.
func (s *state) present(h session.KeyHash, address []byte, judged bool) (uint32, keyState) {
	slot, state := s.presentAnywhere(h, address, judged)
	if slot == 0 || !s.bound(slot, address) {
		return 0, keyUnknown
	}
	return slot, state
}

// presentAnywhere is present for what may be asked from everywhere. A spent key ends its session, wherever it turns up
// and whatever becomes of the command, unless it was judged good when it was presented. That of a session that is bound
// to a device ends nothing: the session's user can prove itself, and whoever has the key cannot.
func (s *state) presentAnywhere(h session.KeyHash, address []byte, judged bool) (uint32, keyState) {
	slot, state := s.findAny(h, s.origin)
	if state != keySpent {
		return slot, state
	}
	if !judged {
		s.events.stranger(address)
		if s.sessions.recs.At(slot).ofDevice() {
			s.reportSpentKey(slot)
		} else {
			s.endByCommand(slot, CauseReused)
		}
	}
	return 0, keyUnknown
}

// endByCommand ends a session beside what a command is for, and reports it.
func (s *state) endByCommand(slot uint32, cause Cause) {
	deadline := s.deadline(s.sessions.recs.At(slot))
	s.endedByCommands = append(s.endedByCommands, s.endedEvent(slot, deadline, cause))
	s.removeSession(slot, cause)
}
