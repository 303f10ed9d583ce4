package fsm

import "github.com/google/btree"

// An orphan is a user with neither an account nor a session. Imports create them, because users are imported before
// their sessions. Once the cluster is open, they are removed gradually.

// orphanUser orders orphans by creation.
type orphanUser struct {
	serial uint64
	slot   userSlot
}

func newOrphanIndex() *btree.BTreeG[orphanUser] {
	return btree.NewG(treeDegree, func(a, b orphanUser) bool { return a.serial < b.serial })
}

func (us *userTable) addOrphan(slot userSlot) {
	us.orphans.ReplaceOrInsert(orphanUser{serial: us.at(slot).serial, slot: slot})
}

// removeFromOrphans takes a user off the cleanup list of users that have neither an account nor a session.
func (us *userTable) removeFromOrphans(slot userSlot) {
	if us.orphans.Len() > 0 {
		us.orphans.Delete(orphanUser{serial: us.at(slot).serial})
	}
}

// dropOldestOrphan removes the first user that has neither an account nor a session. It returns false if there is none.
func (us *userTable) dropOldestOrphan() bool {
	first, ok := us.orphans.Min()
	if ok {
		us.dropIfUnused(first.slot)
	}
	return ok
}
