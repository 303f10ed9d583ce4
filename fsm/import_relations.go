package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// parseMovedRelations judges what a session has to do with others, by itself; field says what is wrong.
func parseMovedRelations(m *fsmpb.StoredSession, n *importedSession) (field string) {
	x := &n.related
	var ok bool
	if x.subject, ok = identityHash(m.SubjectHash); !ok {
		return "subject_hash"
	}
	if x.sid, ok = identityHash(m.SidHash); !ok || len(m.SidHash) > 0 && len(m.SubjectHash) == 0 {
		return "sid_hash"
	}
	if x.parent, ok = sessionID(m.Parent); !ok && len(m.Parent) > 0 {
		return "parent"
	}
	if x.label = m.Label; session.ValidateLabel(m.Label) != nil {
		return "label"
	}
	if *x != (relations{}) {
		n.rec.flags |= sessionRelated
	}
	return ""
}

// possibleRelations judges the same beside the sessions that are recorded, and those of this command.
func (in *sessionImport) possibleRelations(n *importedSession) bool {
	s, parent := in.s, n.related.parent
	if place := in.ids[parent]; place > 0 {
		return possibleProgram(&n.rec, n.related, &in.fresh[place-1].rec, in.programs[parent])
	}
	slot := s.findID(parent)
	return s.possibleRelations(&n.rec, n.related) &&
		len(s.sessions.programs[slot])+in.programs[parent] < session.MaxPrograms
}
