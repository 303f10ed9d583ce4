package fsm

import (
	"bytes"

	"github.com/hydrastore/hydrastore/session"
)

// MaxScan bounds how many sessions one call of ListSessions examines, so that it does not stall Apply.
const MaxScan = 1024

// ListSessions returns up to limit active sessions that match f and have afterSeq < Seq ≤ maxSeq (0 = no bound), in
// creation order. It examines at most scanBudget sessions, capped at MaxScan. Unless done is set, the list continues
// after nextSeq, even if items is empty.
func (m *Machine) ListSessions(
	f session.Filter,
	afterSeq, maxSeq uint64,
	limit, scanBudget int,
) (items []SessionRecord, nextSeq uint64, done bool) {
	return runListing(m, f, sessionListing{
		nextSeq: afterSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, visible: m.servedByThisNodeFilter(),
	})
}

// NewestSessions is ListSessions in reverse order, for sessions with Seq < beforeSeq (0 = no bound).
func (m *Machine) NewestSessions(
	f session.Filter, beforeSeq, maxSeq uint64, limit, scanBudget int,
) (items []SessionRecord, nextSeq uint64, done bool) {
	return runListing(m, f, sessionListing{
		newest: true, nextSeq: beforeSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget,
		visible: m.servedByThisNodeFilter(),
	})
}

// servedByThisNodeFilter returns a predicate for the sessions that this node serves.
func (m *Machine) servedByThisNodeFilter() func(slot sessionSlot) bool {
	self := m.self()
	return func(slot sessionSlot) bool { return stateOf(m).sessions.isServedByNode(self, slot) }
}

// ListClusterSessions is ListSessions for internal use. It includes the node-local sessions of other nodes.
func (m *Machine) ListClusterSessions(
	f session.Filter, afterSeq, maxSeq uint64, limit, scanBudget int,
) (items []SessionRecord, nextSeq uint64, done bool) {
	return runListing(m, f, sessionListing{
		nextSeq: afterSeq, maxSeq: maxSeq, limit: limit, budget: scanBudget, visible: func(sessionSlot) bool { return true },
	})
}

// runListing runs a listing on the current state.
func runListing(m *Machine, f session.Filter, l sessionListing) (items []SessionRecord, nextSeq uint64, done bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l.s = stateOf(m)
	if l.users != nil && l.users.restores != m.restores {
		l.users = nil
	}
	if l.maxSeq == 0 {
		l.maxSeq = stateOf(m).sessions.lastSeq
	}
	if l.newest && (l.nextSeq == 0 || l.nextSeq > l.maxSeq) {
		l.nextSeq = l.maxSeq + 1
	}
	l.budget = max(2, min(l.budget, MaxScan))
	if l.users != nil {
		l.budget = searchScanLimit // most steps are only a cheap test against the user set
	}
	l.limit = max(1, min(l.limit, session.MaxPageSize))
	if !l.resolveFilter(f) {
		return nil, l.nextSeq, true
	}
	isUserSearch := l.head == 0 && l.users != nil
	if isUserSearch && l.walkSessionsOfMatchingUsers(f.Permanent) {
		return l.items, l.nextSeq, l.done
	}
	l.run()
	return l.items, l.nextSeq, l.done
}

// sessionListing is the state of one ListSessions call. If the filter names a user or address, it walks the ring of
// that user's or address's sessions; otherwise it walks all sessions.
type sessionListing struct {
	s       *state
	visible func(slot sessionSlot) bool
	newest  bool // reverse order
	maxSeq  uint64
	budget  int
	limit   int
	matches []func(*sessionRec) bool
	users   *userSet // users that match f.UserPrefix; nil = compare each session's user name
	// onMatch replaces the collection of items, unless it is nil. It returns false to end the call.
	onMatch func(slot sessionSlot) bool

	head   sessionSlot            // of the ring; 0 = all sessions
	kind   ownerKind              // of the ring
	member func(*sessionRec) bool // of the ring

	items   []SessionRecord
	nextSeq uint64 // of the last session examined
	done    bool
}

// isPastCursor reports whether seq lies beyond the cursor.
func (l *sessionListing) isPastCursor(seq uint64) bool {
	if l.newest {
		return seq < l.nextSeq
	}
	return seq > l.nextSeq
}

// resolveFilter turns names into slots; false = nothing can match.
func (l *sessionListing) resolveFilter(f session.Filter) bool {
	s := l.s
	l.matches = append(l.matches, func(r *sessionRec) bool { return r.isPermanent() == f.Permanent })
	if f.Policy != "" {
		index, p := s.policies.find(f.Policy)
		if p == nil {
			return false
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return r.policy == index })
	}
	if f.Application != "" {
		a := s.applications.Find(f.Application)
		if a == nil || a.SessionCount() == 0 {
			return false
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return s.applicationOf(r) == a })
	}
	if f.IdleLongerThan > 0 {
		latest := s.ClockMS - f.IdleLongerThan.Milliseconds()
		l.matches = append(l.matches, func(r *sessionRec) bool { return r.lastUseMS < latest })
	}
	if f.UserPrefix != "" {
		prefix := []byte(f.UserPrefix)
		if l.users != nil {
			l.matches = append(l.matches, func(r *sessionRec) bool { return l.users.has(r.user) })
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return bytes.HasPrefix(s.users.name(r.user), prefix) })
	}
	if f.ClientAddress.IsValid() {
		address := f.ClientAddress.As16()
		l.head, l.kind = s.sessions.findOldestByAddress(address), ofAddress
		l.member = func(r *sessionRec) bool { return sameClientNetwork(r.address, address) }
		if l.head == 0 {
			return false
		}
		l.matches = append(l.matches, func(r *sessionRec) bool { return r.address == address })
	}
	if f.User != "" {
		user := s.users.find(f.User)
		if user == 0 || *s.users.links.At(user).ringHead(f.Permanent) == 0 {
			return false
		}
		l.head, l.kind = *s.users.links.At(user).ringHead(f.Permanent), ofUser
		l.member = func(r *sessionRec) bool { return r.user == user && r.isPermanent() == f.Permanent }
		l.matches = append(l.matches, l.member)
	}
	return true
}

func (l *sessionListing) run() {
	if l.head == 0 {
		l.walkAll(func(sessionSlot) bool { return false })
		return
	}
	if slot := l.firstInRingAfterCursor(); slot != 0 || l.done {
		l.walkRing(slot)
		return
	}
	// The session at the cursor has been removed, and this user or address has many sessions. Scan all sessions to find
	// its next one.
	l.walkAll(func(slot sessionSlot) bool {
		if !l.member(l.s.sessions.at(slot)) {
			return false
		}
		l.walkRing(slot)
		return true
	})
}

// firstInRingAfterCursor finds the first session after the cursor in the user's or address's ring. It searches from the
// cursor's session, or from the head if that session is gone, using at most half the scan budget. It returns 0 if it
// finds none, and sets done if none exists.
func (l *sessionListing) firstInRingAfterCursor() sessionSlot {
	ss := &l.s.sessions
	slot := l.head
	if l.newest {
		slot = ss.prevInRing(l.head, l.kind)
	}
	if at := ss.order.Find(l.nextSeq); at != 0 && l.member(ss.at(at)) {
		slot = l.stepInRing(at)
	}
	for n := l.budget / 2; n > 0 && slot != 0; n-- {
		if l.isPastCursor(ss.at(slot).seq) {
			return slot
		}
		l.budget--
		slot = l.stepInRing(slot)
	}
	l.done = slot == 0
	return 0
}

// stepInRing returns the next session in the ring, or 0 after the last.
func (l *sessionListing) stepInRing(slot sessionSlot) sessionSlot {
	if l.newest {
		if slot == l.head {
			return 0
		}
		return l.s.sessions.prevInRing(slot, l.kind)
	}
	if next := l.s.sessions.nextInRing(slot, l.kind); next != l.head {
		return next
	}
	return 0
}

func (l *sessionListing) walkRing(slot sessionSlot) {
	for slot != 0 {
		if !l.visit(slot) {
			return
		}
		slot = l.stepInRing(slot)
	}
	l.done = true
}

// walkAll visits all sessions after the cursor, until stopAt returns true.
func (l *sessionListing) walkAll(stopAt func(slot sessionSlot) bool) {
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
		if stopAt(slot) || !l.visit(slot) {
			return
		}
	}
}

// visit examines one session. It returns false to end the call.
func (l *sessionListing) visit(slot sessionSlot) bool {
	r := l.s.sessions.at(slot)
	l.done = r.seq > l.maxSeq
	if l.done || l.budget <= 0 || len(l.items) == l.limit {
		return false
	}
	l.budget--
	l.nextSeq = r.seq
	for _, match := range l.matches {
		if !match(r) {
			return true
		}
	}
	if !l.s.isActive(slot) || !l.visible(slot) {
		return true
	}
	if l.onMatch != nil {
		return l.onMatch(slot)
	}
	l.items = append(l.items, l.s.sessionRecord(slot))
	return true
}
