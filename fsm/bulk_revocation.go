package fsm

import "encoding/binary"

// bulkRevocation covers a user's sessions with a sequence number below notBefore, except exempt (0 = none).
type bulkRevocation struct{ notBefore, exempt uint64 }

func (c bulkRevocation) covers(seq uint64) bool { return seq < c.notBefore && seq != c.exempt }

// userRevocations holds a user's bulk revocations, and the user's position in the queue for removing revoked sessions.
// Few users have any, so it is a separate blob.
type userRevocations struct {
	sessions, permanent bulkRevocation
	purgeTurn           uint64 // 0 = no session awaits removal
}

func (c userRevocations) forSessionList(permanent bool) bulkRevocation {
	if permanent {
		return c.permanent
	}
	return c.sessions
}

const revocationsBytes = 5 * 8

func parseRevocations(b []byte) (c userRevocations) {
	if len(b) != revocationsBytes {
		return c
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return userRevocations{bulkRevocation{at(0), at(1)}, bulkRevocation{at(2), at(3)}, at(4)}
}

func (us *userTable) revocationsOf(u *userRec) userRevocations {
	if u.revocations == 0 {
		return userRevocations{}
	}
	return parseRevocations(us.arena.Get(u.revocations))
}

func (us *userTable) setRevocations(u *userRec, c userRevocations) {
	us.arena.Free(u.revocations)
	u.revocations = 0
	if c != (userRevocations{}) {
		u.revocations = us.arena.Put(
			appendUint64s(nil, c.sessions.notBefore, c.sessions.exempt, c.permanent.notBefore, c.permanent.exempt, c.purgeTurn),
		)
	}
}

// hasRevokedSessionsToPurge reports whether a user's revoked sessions await removal.
func (us *userTable) hasRevokedSessionsToPurge(u *userRec) bool {
	return us.revocationsOf(u).purgeTurn != 0
}

// isBulkRevoked reports whether a bulk revocation of its user covers a session.
func (us *userTable) isBulkRevoked(u *userRec, r *sessionRec) bool {
	return u.revocations != 0 && us.revocationsOf(u).forSessionList(r.isPermanent()).covers(r.seq)
}

// markUserSessionsRevoked revokes all of a user's permanent or non-permanent sessions at once and queues their removal.
// It spares the session with sequence number exempt (0 = none), if that is of the same kind. It returns the number
// revoked.
func (s *state) markUserSessionsRevoked(slot userSlot, permanent bool, exempt uint64) uint64 {
	if at := s.sessions.order.Find(exempt); at == 0 || s.sessions.at(at).isPermanent() != permanent {
		exempt = 0
	}
	survivors := uint32(0)
	if exempt != 0 {
		survivors = 1
	}
	revokedCount := s.sessions.treap(ofUser).size(*s.users.links.At(slot).treapRoot(permanent)) - survivors
	if revokedCount == 0 {
		return 0
	}
	s.uncountRevoked(slot, permanent, exempt)
	rec := s.users.mutable(slot)
	c := s.users.revocationsOf(rec)
	if permanent {
		c.permanent = bulkRevocation{s.sessions.lastSeq + 1, exempt}
	} else {
		c.sessions = bulkRevocation{s.sessions.lastSeq + 1, exempt}
	}
	if c.purgeTurn == 0 {
		s.users.purgeTurn++
		c.purgeTurn = s.users.purgeTurn
		s.users.queuePurge(slot)
	}
	s.users.setRevocations(rec, c)
	return uint64(revokedCount)
}

// uncountRevoked removes a user's permanent or non-permanent sessions, except exempt, from the limit counters. It takes
// one step per policy.
func (s *state) uncountRevoked(slot userSlot, permanent bool, exempt uint64) {
	treap, root := s.sessions.treap(ofUser), s.users.links.At(slot).treapRoot(permanent)
	take := func(p *policy, n int) {
		if permanent {
			p.livePermanent -= n
			s.sessions.permanentRevoked += n
			return
		}
		p.live -= n
		s.sessions.live -= n
		s.sessions.revoked += n
	}
	for i, p := range s.policies.all() {
		if p != nil {
			take(p, int(treap.rangeSummary(*root, newPolicyRangeKey(uint8(i), permanent)).count))
		}
	}
	*root = 0
	survivor := s.sessions.order.Find(exempt)
	s.sessions.subtractUserFromNodeCounts(slot, permanent, survivor)
	if survivor == 0 {
		return
	}
	*root = treap.insert(0, survivor)
	if r := s.sessions.at(survivor); !r.isDelegated() { // limits do not count delegated sessions
		take(s.policies.at(r.policy), -1)
	}
}

// markAllUserSessionsRevoked revokes all of a user's sessions.
func (s *state) markAllUserSessionsRevoked(slot userSlot) {
	s.markUserSessionsRevoked(slot, false, 0)
	s.markUserSessionsRevoked(slot, true, 0)
}

// queuePurge appends a user to the purge queue.
func (us *userTable) queuePurge(slot userSlot) {
	if us.purgeHead == 0 {
		us.purgeHead = slot
	} else {
		us.links.At(us.purgeTail).nextPurge = slot
	}
	us.purgeTail = slot
	us.links.At(slot).nextPurge = 0
	us.purges++
}

// purgeNextRevoked removes the next revoked session of the first queued user, or dequeues the user if none is left.
// Either costs one unit of the budget. It returns false if the queue is empty.
func (s *state) purgeNextRevoked(run *removalRun) bool {
	slot := s.users.purgeHead
	if slot == 0 {
		return false
	}
	links := s.users.links.At(slot)
	for _, permanent := range [...]bool{false, true} {
		if victim := s.firstRevokedSession(slot, permanent); victim != 0 {
			deadline := s.timers.deadlineMS(s.sessions.at(victim))
			run.ended = append(run.ended, s.newEndedSession(victim, deadline, CauseUser))
			s.removeSession(victim, CauseUser)
			return true
		}
	}
	s.users.purgeHead = links.nextPurge
	if s.users.purgeHead == 0 {
		s.users.purgeTail = 0
	}
	links.nextPurge = 0
	s.users.purges--
	u := s.users.mutable(slot)
	c := s.users.revocationsOf(u)
	c.purgeTurn = 0
	s.users.setRevocations(u, c)
	s.users.dropIfUnused(slot)
	return true
}

// firstRevokedSession returns the first revoked session in the user's list of permanent or non-permanent sessions, or 0
// if there is none.
func (s *state) firstRevokedSession(user userSlot, permanent bool) sessionSlot {
	slot := *s.users.links.At(user).ringHead(permanent)
	revoked := s.users.revocationsOf(s.users.at(user)).forSessionList(permanent)
	if slot != 0 && !revoked.covers(s.sessions.at(slot).seq) {
		// At most one session, the exempt one, precedes the revoked sessions.
		slot = s.sessions.nextInRing(slot, ofUser)
	}
	if slot == 0 || !revoked.covers(s.sessions.at(slot).seq) {
		return 0
	}
	return slot
}
