package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// MaxScan bounds how many sessions one call of ListSessions looks at, so that applies do not wait for it.
const MaxScan = 1024

// ListSessions returns living sessions that match f, in the order of creation: those with afterSeq < Seq ≤ maxSeq (0 =
// no bound), at most limit of them, looking at no more than scanBudget (at most MaxScan). done tells that there are no
// more; otherwise the list goes on after nextSeq, and items may be empty.
func (m *Machine) ListSessions(
	f session.Filter,
	afterSeq, maxSeq uint64,
	limit, scanBudget int,
) (items []Record, nextSeq uint64, done bool) {
	return m.list(f, listing{
		nextSeq: afterSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, shown: m.servedHere(),
	})
}

// NewestSessions is ListSessions the other way round: the newest first, and then those with Seq < beforeSeq (0 = no
// bound).
func (m *Machine) NewestSessions(
	f session.Filter, beforeSeq, maxSeq uint64, limit, scanBudget int,
) (items []Record, nextSeq uint64, done bool) {
	return m.list(f, listing{
		newest: true, nextSeq: beforeSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, shown: m.servedHere(),
	})
}

// servedHere reports whether this node shows a session.
func (m *Machine) servedHere() func(slot uint32) bool {
	self := m.self()
	return func(slot uint32) bool { return m.state.servedBy(self, slot) }
}

// ListOfAllNodes is ListSessions for the cluster's own work: it also shows what other nodes own.
func (m *Machine) ListOfAllNodes(
	f session.Filter, afterSeq, maxSeq uint64, limit, scanBudget int,
) (items []Record, nextSeq uint64, done bool) {
	return m.list(f, listing{
		nextSeq: afterSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, shown: func(uint32) bool { return true },
	})
}

// list carries out a call of which everything but the state is known.
func (m *Machine) list(f session.Filter, l listing) (items []Record, nextSeq uint64, done bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l.s = m.state
	if l.users != nil && l.users.restores != m.restores {
		l.users = nil
	}
	if l.maxSeq == 0 {
		l.maxSeq = m.state.sessions.lastSeq
	}
	if l.newest && (l.nextSeq == 0 || l.nextSeq > l.maxSeq) {
		l.nextSeq = l.maxSeq + 1
	}
	l.budget = max(2, min(l.budget, MaxScan))
	if l.users != nil {
		l.budget = looksPerSearch // most of them see that a user is not in the set, and no more
	}
	l.limit = max(1, min(l.limit, session.MaxPageSize))
	if l.done = !l.resolve(f); !l.done && (l.head != 0 || l.users == nil || !l.walkUsers(f.Permanent)) {
		l.run()
	}
	return l.items, l.nextSeq, l.done
}

// listing is one call of ListSessions. It walks one of the user's rings or the address's when the filter names one,
// otherwise all sessions.
type listing struct {
	s       *state
	shown   func(slot uint32) bool
	newest  bool // backwards: the newest session comes first
	maxSeq  uint64
	budget  int
	limit   int
	matches []func(*sessionRec) bool
	users   *userSet // that a search for f.UserPrefix has found; nil = look at the name of each session's user

	head   uint32                 // of the ring; 0 = all sessions
	kind   int                    // of the ring
	member func(*sessionRec) bool // of the ring

	items   []Record
	nextSeq uint64 // of the last session that was passed
	done    bool
}

// ahead reports whether the list has not come to a session yet.
func (l *listing) ahead(seq uint64) bool {
	if l.newest {
		return seq < l.nextSeq
	}
	return seq > l.nextSeq
}

// resolve turns names into slots; false = nothing can match.
func (l *listing) resolve(f session.Filter) bool {
	s := l.s
	l.matches = append(l.matches, func(r *sessionRec) bool { return r.permanent() == f.Permanent })
	if f.Policy != "" {
		index, p := s.policies.find(f.Policy)
		if p == nil {
			return false
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return r.policy == index })
	}
	if f.Application != "" {
		a := s.findApplication(f.Application)
		if a == nil || a.sessions == 0 {
			return false
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return s.applicationOf(r) == a })
	}
	if f.IdleLongerThan > 0 {
		latest := s.clock - f.IdleLongerThan.Milliseconds()
		l.matches = append(l.matches, func(r *sessionRec) bool { return r.lastUseMS < latest })
	}
	if f.UserPrefix != "" {
		prefix := []byte(f.UserPrefix)
		if l.users != nil {
			l.matches = append(l.matches, func(r *sessionRec) bool { return l.users.has(r.user) })
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return bytes.HasPrefix(s.userName(r.user), prefix) })
	}
	if f.ClientAddress.IsValid() {
		address := f.ClientAddress.As16()
		l.head, l.kind = s.findAddress(address), ofAddress
		l.member = func(r *sessionRec) bool { return sameClient(r.address, address) }
		if l.head == 0 {
			return false
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return r.address == address })
	}
	if f.User != "" {
		user := s.findUser(f.User)
		if user == 0 || *s.users.links.At(user).head(f.Permanent) == 0 {
			return false
		}
		l.head, l.kind = *s.users.links.At(user).head(f.Permanent), ofUser
		l.member = func(r *sessionRec) bool { return r.user == user && r.permanent() == f.Permanent }
		l.matches = append(l.matches, l.member)
	}
	return true
}

func (l *listing) run() {
	if l.head == 0 {
		l.walkAll(func(uint32) bool { return false })
		return
	}
	if slot := l.startInRing(); slot != 0 || l.done {
		l.walkRing(slot)
		return
	}
	// The cursor's session has ended and the ring is long: look through all sessions for the ring's next one.
	l.walkAll(func(slot uint32) bool {
		if !l.member(l.s.sessions.recs.At(slot)) {
			return false
		}
		l.walkRing(slot)
		return true
	})
}

// startInRing finds the ring's first session after the cursor: from the cursor's session, or else from the ring's head
// with half of the budget. 0 = not found; with done there is none.
func (l *listing) startInRing() uint32 {
	ss := &l.s.sessions
	slot := l.head
	if l.newest {
		slot = ss.prev(l.head, l.kind)
	}
	if at := ss.order.Find(l.nextSeq); at != 0 && l.member(ss.recs.At(at)) {
		slot = l.follow(at)
	}
	for n := l.budget / 2; n > 0 && slot != 0; n-- {
		if l.ahead(ss.recs.At(slot).seq) {
			return slot
		}
		l.budget--
		slot = l.follow(slot)
	}
	l.done = slot == 0
	return 0
}

// follow returns the next session in the ring, 0 after the last.
func (l *listing) follow(slot uint32) uint32 {
	if l.newest {
		if slot == l.head {
			return 0
		}
		return l.s.sessions.prev(slot, l.kind)
	}
	if next := l.s.sessions.next(slot, l.kind); next != l.head {
		return next
	}
	return 0
}

func (l *listing) walkRing(slot uint32) {
	for slot != 0 {
		if !l.visit(slot) {
			return
		}
		slot = l.follow(slot)
	}
	l.done = true
}

// walkAll goes through all sessions after the cursor, until instead takes over.
func (l *listing) walkAll(instead func(slot uint32) bool) {
	order := &l.s.sessions.order
	c, step := order.Seek(l.nextSeq+1), order.Next
	if l.newest {
		c, step = order.Prev(order.Seek(l.nextSeq)), order.Prev
	}
	for ; ; c = step(c) {
		_, slot, ok := order.Get(c)
		if !ok {
			l.done = true
			return
		}
		if instead(slot) || !l.visit(slot) {
			return
		}
	}
}

// visit looks at one session; false = the call ends here.
func (l *listing) visit(slot uint32) bool {
	r := l.s.sessions.recs.At(slot)
	if l.done = r.seq > l.maxSeq; l.done || l.budget <= 0 || len(l.items) == l.limit {
		return false
	}
	l.budget--
	l.nextSeq = r.seq
	for _, match := range l.matches {
		if !match(r) {
			return true
		}
	}
	if !l.s.alive(slot) || !l.shown(slot) {
		return true
	}
	l.items = append(l.items, l.s.record(slot))
	return true
}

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
