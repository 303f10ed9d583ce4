package fsm

// queuePurge puts a user at the end of the queue.
func (s *state) queuePurge(slot uint32) {
	u := &s.users
	if u.purgeHead == 0 {
		u.purgeHead = slot
	} else {
		u.links.At(u.purgeTail).nextPurge = slot
	}
	u.purgeTail = slot
	u.links.At(slot).nextPurge = 0
	u.purges++
}

// purge removes the next session of a revoked user, or takes the user out of the queue when it was the last one: one
// step of the budget either way. It returns false when nobody waits.
func (s *state) purge(ended []Ended) ([]Ended, bool) {
	slot := s.users.purgeHead
	if slot == 0 {
		return ended, false
	}
	links := s.users.links.At(slot)
	for _, permanent := range [...]bool{false, true} {
		if victim := s.victim(slot, permanent); victim != 0 {
			ended = append(ended, s.endedEvent(victim, s.deadline(s.sessions.recs.At(victim)), CauseUser))
			s.removeSession(victim, CauseUser)
			return ended, true
		}
	}
	s.users.purgeHead = links.nextPurge
	if s.users.purgeHead == 0 {
		s.users.purgeTail = 0
	}
	links.nextPurge = 0
	s.users.purges--
	u := s.mutUser(slot)
	c := s.revocationsOf(u)
	c.purgeTurn = 0
	s.setRevocations(u, c)
	s.dropIfForgotten(slot)
	return ended, true
}

// victim finds the first revoked session in one of the user's rings, 0 when there is none.
func (s *state) victim(user uint32, permanent bool) uint32 {
	slot := *s.users.links.At(user).head(permanent)
	revoked := s.revocationsOf(s.users.recs.At(user)).of(permanent)
	if slot != 0 && !revoked.holds(s.sessions.recs.At(slot).seq) {
		// At most one survivor stands before revoked sessions: the exempt one.
		slot = s.sessions.next(slot, ofUser)
	}
	if slot == 0 || !revoked.holds(s.sessions.recs.At(slot).seq) {
		return 0
	}
	return slot
}
