package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// userScanLimit bounds how many names a search examines per lock, so that it does not stall Apply.
	userScanLimit = 8192
	// searchScanLimit bounds how many sessions a search examines per lock, once its users are known.
	searchScanLimit = 8192
	// maxSortedSessions is how many sessions a search collects and sorts. With more, it scans all sessions instead.
	maxSortedSessions = 4096
)

// userSet holds the slots of the users that a search found. Slots can be reused, so callers must check the name again.
type userSet struct {
	slots    []userSlot // ascending
	bits     []uint64
	restores uint64 // Machine.restores when the search ended; a restore invalidates the slots
}

func (u *userSet) add(slot userSlot) {
	if n := int(slot/64) + 1; n > len(u.bits) {
		u.bits = append(u.bits, make([]uint64, n-len(u.bits))...)
	}
	u.bits[slot/64] |= 1 << (slot % 64)
	u.slots = append(u.slots, slot)
}

func (u *userSet) has(slot userSlot) bool {
	return int(slot/64) < len(u.bits) && u.bits[slot/64]>>(slot%64)&1 != 0
}

// UserPrefixLister returns a ListSessions (or NewestSessions) function for filters with the given UserPrefix. It scans
// the user names only once. Users added later have no sessions within the maxSeq of a list that has begun.
func (m *Machine) UserPrefixLister(prefix string, newest bool) func(
	f session.Filter, fromSeq, maxSeq uint64, limit, scanBudget int,
) (items []SessionRecord, nextSeq uint64, done bool) {
	found := &userSet{}
	text := []byte(prefix)
	began := withReadLock(m, func(*state) uint64 { return m.restores })
	for next := userSlot(1); next != 0; {
		next = withReadLock(m, func(s *state) userSlot {
			end := min(next+userScanLimit, s.users.recs.Len)
			for ; next < end; next++ {
				if bytes.HasPrefix(s.users.name(next), text) { // no user has an empty name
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
	return func(f session.Filter, fromSeq, maxSeq uint64, limit, scanBudget int) ([]SessionRecord, uint64, bool) {
		return runListing(m, f, sessionListing{
			newest: newest, nextSeq: fromSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, users: found,
			visible: m.servedByThisNodeFilter(),
		})
	}
}

// walkSessionsOfMatchingUsers visits the sessions of the matching users in list order. It returns false if there are
// too many.
func (l *sessionListing) walkSessionsOfMatchingUsers(permanent bool) bool {
	links, sessions := &l.s.users.links, &l.s.sessions
	var found []sessionSlot
	var seen int
	for _, user := range l.users.slots {
		seen++
		if user >= l.s.users.recs.Len { // an import has cleared the state
			return false
		}
		head := *links.At(user).ringHead(permanent)
		for slot := head; slot != 0; {
			seen++
			if seen > maxSortedSessions {
				return false
			}
			if l.isPastCursor(sessions.at(slot).seq) {
				found = append(found, slot)
			}
			slot = sessions.nextInRing(slot, ofUser)
			if slot == head {
				break
			}
		}
	}
	slices.SortFunc(found, func(a, b sessionSlot) int { return cmp.Compare(sessions.at(a).seq, sessions.at(b).seq) })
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
