package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// usersPerLook bounds how many names one look of a search passes, so that applies do not wait for it.
	usersPerLook = 8192
	// looksPerSearch is how many sessions one look passes, once the users are known.
	looksPerSearch = 8192
	// fewSessions is how many sessions a search puts in order by itself. Where there are more it goes through all.
	fewSessions = 4096
)

// userSet holds the users that a search has found, by their slots. A slot may have another user by now, and whoever
// uses the set looks at the name again.
type userSet struct {
	slots    []uint32 // ascending
	bits     []uint64
	restores uint64 // Machine.restores when the search ended: another state has other slots
}

func (u *userSet) add(slot uint32) {
	if n := int(slot/64) + 1; n > len(u.bits) {
		u.bits = append(u.bits, make([]uint64, n-len(u.bits))...)
	}
	u.bits[slot/64] |= 1 << (slot % 64)
	u.slots = append(u.slots, slot)
}

func (u *userSet) has(slot uint32) bool {
	return int(slot/64) < len(u.bits) && u.bits[slot/64]>>(slot%64)&1 != 0
}

// Search is ListSessions, or NewestSessions, for filters with one UserPrefix, which it looks for among all names once.
// Users who come later have no session that a list which has begun would show.
func (m *Machine) Search(prefix string, newest bool) func(
	f session.Filter, fromSeq, maxSeq uint64, limit, scanBudget int,
) (items []Record, nextSeq uint64, done bool) {
	found := &userSet{}
	text := []byte(prefix)
	began := reading(m, func(*state) uint64 { return m.restores })
	for next := uint32(1); next != 0; {
		next = reading(m, func(s *state) uint32 {
			end := min(next+usersPerLook, s.users.recs.Len)
			for ; next < end; next++ {
				if bytes.HasPrefix(s.userName(next), text) { // no user has an empty name
					found.add(next)
				}
			}
			if next >= s.users.recs.Len {
				found.restores = m.restores
				return 0
			}
			return next
		})
	}
	if found.restores != began {
		found = nil
	}
	return func(f session.Filter, fromSeq, maxSeq uint64, limit, scanBudget int) ([]Record, uint64, bool) {
		return m.list(f, listing{
			newest: newest, nextSeq: fromSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, users: found,
			shown: m.servedHere(),
		})
	}
}

// walkUsers goes through the sessions of few users in the order of the list. False: they are not few.
func (l *listing) walkUsers(permanent bool) bool {
	links, sessions := &l.s.users.links, &l.s.sessions
	var found []uint32
	var seen int
	for _, user := range l.users.slots {
		if seen++; user >= links.Len { // the cluster is filled anew
			return false
		}
		head := *links.At(user).head(permanent)
		for slot := head; slot != 0; {
			if seen++; seen > fewSessions {
				return false
			}
			if l.ahead(sessions.recs.At(slot).seq) {
				found = append(found, slot)
			}
			if slot = sessions.next(slot, ofUser); slot == head {
				break
			}
		}
	}
	slices.SortFunc(found, func(a, b uint32) int { return cmp.Compare(sessions.recs.At(a).seq, sessions.recs.At(b).seq) })
	if l.newest {
		slices.Reverse(found)
	}
	for _, slot := range found {
		if !l.visit(slot) {
			return true
		}
	}
	l.done = true
	return true
}
