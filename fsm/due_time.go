package fsm

import (
	"cmp"

	"github.com/google/btree"
)

// sessionDueTime is a time at which a session needs attention: a grace period ends, a device must have been bound, its
// claims expire, or its identity provider must revalidate it.
type sessionDueTime struct {
	ms   int64
	seq  uint64
	slot sessionSlot
}

func newDueTimeQueue() *btree.BTreeG[sessionDueTime] {
	return btree.NewG(gracesDegree, func(a, b sessionDueTime) bool {
		return cmp.Or(cmp.Compare(a.ms, b.ms), cmp.Compare(a.seq, b.seq)) < 0
	})
}
