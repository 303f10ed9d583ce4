package fsm

import "github.com/google/btree"

// Users without account and without session are orphans. An import brings some, for it records all users before their
// sessions. They stay until the cluster is open, and then go one by one.

// orphanUser orders orphans by the making of their records.
type orphanUser struct {
	serial uint64
	slot   uint32
}

func newOrphanUsers() *btree.BTreeG[orphanUser] {
	return btree.NewG(accountsDegree, func(a, b orphanUser) bool { return a.serial < b.serial })
}

func (s *state) addOrphan(slot uint32) {
	s.users.orphans.ReplaceOrInsert(orphanUser{serial: s.users.recs.At(slot).serial, slot: slot})
}

// adopt notes that a user is no orphan any more.
func (s *state) adopt(slot uint32) {
	if s.users.orphans.Len() > 0 {
		s.users.orphans.Delete(orphanUser{serial: s.users.recs.At(slot).serial})
	}
}

// dropOrphan removes the first orphan; false when there is none.
func (s *state) dropOrphan() bool {
	first, ok := s.users.orphans.Min()
	if ok {
		s.dropIfForgotten(first.slot)
	}
	return ok
}
