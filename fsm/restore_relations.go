package fsm

import "github.com/hydrastore/hydrastore/session"

// possibleMethods reports whether a session can have these: a program's has one of its own.
func possibleMethods(bits uint8) bool {
	return bits != 0 && (bits <= provedMethods || bits == methodDelegation)
}

// relations takes what a record's flags say that it has.
func (f *fields) relations(r *sessionRec) relations {
	if r.flags&sessionRelated == 0 {
		return relations{}
	}
	x, ok := parseRelations(f.bytes(maxRelationsBytes))
	f.bad = f.bad || !ok || x == (relations{})
	return x
}

// possibleRelations judges what a session, which is not recorded yet, has to do with those that are.
func (s *state) possibleRelations(r *sessionRec, x relations) bool {
	if x.parent == (session.ID{}) {
		return !r.ofProgram() && (!r.ofApplication() || x == relations{})
	}
	slot := s.findID(x.parent)
	return slot != 0 && possibleProgram(r, x, s.sessions.recs.At(slot), len(s.sessions.programs[slot]))
}

// possibleProgram reports whether a session can be a program's whose parent has others already.
func possibleProgram(r *sessionRec, x relations, parent *sessionRec, others int) bool {
	return r.ofProgram() && x.label != "" && x.subject == session.IdentityHash{} && others < session.MaxPrograms &&
		parent.user == r.user && parent.policy == r.policy && parent.permanent() == r.permanent() &&
		!parent.ofProgram() && !parent.ofApplication() && r.ownIdle() != r.permanent() && !r.tickled()
}

// logout takes a token that has logged somebody out.
func (b *builder) logout(f *fields) bool {
	var r timedName
	copy(r.name[:], f.take(len(r.name)))
	r.endMS = f.instant()
	s := b.s
	logouts := &s.sessions.logouts
	if f.bad || r.endMS > s.clock+session.MaxLogoutTokenLifetime.Milliseconds() ||
		logouts.byName.Len == session.MaxLogoutTokens || logouts.recorded(s, r.name) != 0 {
		return false
	}
	logouts.put(s, r)
	return true
}
