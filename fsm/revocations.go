package fsm

import "encoding/binary"

// revocation is what a change of a user has killed: sessions of a lower sequence number than notBefore, except one (0
// = none).
type revocation struct{ notBefore, exempt uint64 }

func (c revocation) holds(seq uint64) bool { return seq < c.notBefore && seq != c.exempt }

// revocations are what a user's changes have killed, and its place among the users whose dead sessions are to be
// removed. Few users have any: they are one blob beside the record.
type revocations struct {
	sessions, permanent revocation
	purgeTurn           uint64 // 0 = no session waits for its removal
}

const revocationsBytes = 5 * 8

func parseRevocations(b []byte) (c revocations) {
	if len(b) != revocationsBytes {
		return c
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return revocations{revocation{at(0), at(1)}, revocation{at(2), at(3)}, at(4)}
}

func (c revocations) of(permanent bool) revocation {
	if permanent {
		return c.permanent
	}
	return c.sessions
}

func (s *state) revocationsOf(u *userRec) revocations {
	if u.revoked == 0 {
		return revocations{}
	}
	return parseRevocations(s.arena.Get(u.revoked))
}

func (s *state) setRevocations(u *userRec, c revocations) {
	s.arena.Drop(u.revoked, s.shared)
	u.revoked = 0
	if c != (revocations{}) {
		u.revoked = s.arena.Put(
			appendUints(nil, c.sessions.notBefore, c.sessions.exempt, c.permanent.notBefore, c.permanent.exempt, c.purgeTurn),
		)
	}
}

// waits tells whether dead sessions of a user are to be removed.
func (s *state) waits(u *userRec) bool { return s.revocationsOf(u).purgeTurn != 0 }

// revoked tells whether a change of its user has killed a session.
func (s *state) revoked(u *userRec, r *sessionRec) bool {
	return u.revoked != 0 && s.revocationsOf(u).of(r.permanent()).holds(r.seq)
}

// markRevoked kills a user's permanent sessions, or all others, at once, except the one numbered exempt (0 = none), and
// queues their removal. An exempt number of the other kind exempts nothing. It returns how many it has killed.
func (s *state) markRevoked(slot uint32, permanent bool, exempt uint64) uint64 {
	if at := s.sessions.order.Find(exempt); at == 0 || s.sessions.recs.At(at).permanent() != permanent {
		exempt = 0
	}
	survivors := uint32(0)
	if exempt != 0 {
		survivors = 1
	}
	killed := s.sessions.tree(ofUser).size(*s.users.links.At(slot).root(permanent)) - survivors
	if killed == 0 {
		return 0
	}
	s.leaveInTree(slot, permanent, exempt)
	rec := s.mutUser(slot)
	c := s.revocationsOf(rec)
	if permanent {
		c.permanent = revocation{s.sessions.lastSeq + 1, exempt}
	} else {
		c.sessions = revocation{s.sessions.lastSeq + 1, exempt}
	}
	if c.purgeTurn == 0 {
		s.users.purgeTurn++
		c.purgeTurn = s.users.purgeTurn
		s.queuePurge(slot)
	}
	s.setRevocations(rec, c)
	return uint64(killed)
}

// leaveInTree takes a user's permanent sessions, or all others, out of what limits count, but for the one numbered
// exempt, in as many steps as there are policies.
func (s *state) leaveInTree(slot uint32, permanent bool, exempt uint64) {
	tree, root := s.sessions.tree(ofUser), s.users.links.At(slot).root(permanent)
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
			take(p, int(tree.under(*root, indexKeyOf(uint8(i), permanent)).count))
		}
	}
	*root = 0
	survivor := s.sessions.order.Find(exempt)
	s.revokeAtNodes(slot, permanent, survivor)
	if survivor != 0 {
		*root = tree.insert(0, survivor)
		take(s.policies.byIndex[s.sessions.recs.At(survivor).policy], -1)
	}
}

// markAllRevoked kills all of a user's sessions.
func (s *state) markAllRevoked(slot uint32) {
	s.markRevoked(slot, false, 0)
	s.markRevoked(slot, true, 0)
}
