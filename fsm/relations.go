package fsm

import (
	"encoding/binary"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/session"
)

// relations are what few sessions have, as one blob of the arena that their extras name. They never change.
type relations struct {
	parent session.ID // that a program's session acts for, and ends with; zero = none
	// whom an identity provider knows the user as, and in which of its sessions; zero = no such
	subject, sid session.IdentityHash
	label        string // what its user calls the session; "" = nothing
}

const relationsHead = session.IDBytes + 2*len(session.IdentityHash{})

// hasRelations is a login or a stored session.
type hasRelations interface {
	GetLabel() string
	GetSubjectHash() []byte
	GetSidHash() []byte
}

// parseRelations validates all relations but the parent. field names the invalid one.
func parseRelations(m hasRelations) (x relations, field string) {
	var ok bool
	if x.subject, ok = identityHash(m.GetSubjectHash()); !ok {
		return x, "subject_hash"
	}
	if x.sid, ok = identityHash(m.GetSidHash()); !ok || len(m.GetSidHash()) > 0 && len(m.GetSubjectHash()) == 0 {
		return x, "sid_hash"
	}
	if x.label = m.GetLabel(); session.ValidateLabel(x.label) != nil {
		return x, "label"
	}
	return x, ""
}

// encode returns nil for a session that has none.
func (x *relations) encode() []byte {
	if *x == (relations{}) {
		return nil
	}
	out := make([]byte, 0, relationsHead+len(x.label))
	out = append(append(append(out, x.parent[:]...), x.subject[:]...), x.sid[:]...)
	return append(out, x.label...)
}

func decodeRelations(b []byte) (x relations) {
	b = b[copy(x.parent[:], b):]
	b = b[copy(x.subject[:], b):]
	x.label = string(b[copy(x.sid[:], b):])
	return x
}

func (s *state) relationsOf(r *sessionRec) relations {
	if r.flags&sessionRelated == 0 {
		return relations{}
	}
	return decodeRelations(s.arena.Get(s.extrasOf(r).related))
}

// ofProgram reports whether a session was made for a program, by another session of its user: its parent.
func (r *sessionRec) ofProgram() bool { return r.methods == methodDelegation }

// parentOf finds the parent of a program's session. It is recorded as long as that is.
func (s *state) parentOf(r *sessionRec) uint32 {
	return s.findID(session.ID(s.arena.Get(s.extrasOf(r).related)[:session.IDBytes]))
}

// parentLives judges what a session's own timers do not tell: nothing outlives its parent.
func (s *state) parentLives(r *sessionRec) bool { return !r.ofProgram() || s.alive(s.parentOf(r)) }

// identified is a session that an identity provider can end. Each stands once for its subject and once for its SID.
type identified struct {
	hash session.IdentityHash
	seq  uint64
}

func newIdentities() *btree.BTreeG[identified] {
	return btree.NewG(accountsDegree, func(a, b identified) bool {
		if a.hash == b.hash {
			return a.seq < b.seq
		}
		x, y := binary.BigEndian.Uint64(a.hash[:]), binary.BigEndian.Uint64(b.hash[:])
		if x != y {
			return x < y
		}
		return binary.BigEndian.Uint64(a.hash[8:]) < binary.BigEndian.Uint64(b.hash[8:])
	})
}

// relate lets a recorded session be found by what it has to do with others.
func (s *state) relate(slot uint32) {
	rec := s.sessions.recs.At(slot)
	x := s.relationsOf(rec)
	if rec.ofProgram() {
		parent := s.parentOf(rec)
		if s.sessions.programs == nil {
			s.sessions.programs = map[uint32][]uint32{}
		}
		s.sessions.programs[parent] = append(s.sessions.programs[parent], slot)
	}
	for _, hash := range [...]session.IdentityHash{x.subject, x.sid} {
		if hash != (session.IdentityHash{}) {
			s.sessions.identities.ReplaceOrInsert(identified{hash, rec.seq})
		}
	}
}

// endPrograms ends the sessions that a session has made for programs.
func (s *state) endPrograms(slot uint32) {
	if programs := s.sessions.programs[slot]; programs != nil {
		delete(s.sessions.programs, slot)
		for _, program := range programs {
			s.endByCommand(program, CauseParent)
		}
	}
}

// unrelate is the way back, before a session is removed. Its programs' sessions end first.
func (s *state) unrelate(slot uint32) {
	s.endPrograms(slot)
	rec := s.sessions.recs.At(slot)
	if rec.flags&sessionRelated == 0 {
		return
	}
	if rec.ofProgram() {
		parent := s.parentOf(rec)
		if all := s.sessions.programs[parent]; all != nil { // else it is the parent that ends
			all = slices.DeleteFunc(all, func(program uint32) bool { return program == slot })
			if s.sessions.programs[parent] = all; len(all) == 0 {
				delete(s.sessions.programs, parent)
			}
		}
	}
	x := s.relationsOf(rec)
	for _, hash := range [...]session.IdentityHash{x.subject, x.sid} {
		if hash != (session.IdentityHash{}) {
			s.sessions.identities.Delete(identified{hash, rec.seq})
		}
	}
}

// withIdentity finds the oldest session that an identity provider knows by a hash; 0 = there is none.
func (s *state) withIdentity(hash session.IdentityHash) (slot uint32) {
	s.sessions.identities.AscendGreaterOrEqual(identified{hash: hash}, func(i identified) bool {
		if i.hash == hash {
			slot = s.sessions.order.Find(i.seq)
		}
		return false
	})
	return slot
}

// identityHash converts; false when the length is wrong. No bytes are the zero hash.
func identityHash(b []byte) (h session.IdentityHash, ok bool) {
	return h, len(b) == 0 || len(b) == copy(h[:], b) && len(b) == len(h)
}

// bytesOrNone is the way back.
func bytesOrNone(h [16]byte) []byte {
	if h == ([16]byte{}) {
		return nil
	}
	return slices.Clone(h[:])
}
