package fsm

import (
	"cmp"
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// MaxRevokeIDs bounds the ids of one RevokeSessions.
const MaxRevokeIDs = 512

func (s *state) revokeSession(c *fsmpb.RevokeSession, r *fsmpb.Result) *session.Error {
	if len(c.Id) == 0 {
		return s.revokeByKey(c, r)
	}
	if err := cmp.Or(check.SessionID("id", c.Id), check.That("key_hash", len(c.KeyHash) == 0, "excludes id")); err != nil {
		return err
	}
	slot := s.findSessionServedByNode(s.Origin, session.ID(c.Id))
	var owner userSlot
	if slot != 0 {
		owner = s.sessions.at(slot).user
	}
	_, err := s.authorize(c.Caller, owner)
	switch {
	case isForbidden(err) && c.Caller.OrOwner, err == nil && owner == 0:
		// Hide the session's existence from other users.
		return contract.ErrNoSuchSession()
	case err != nil:
		return err
	default:
		s.removeSession(slot, CauseRevoked)
		table.SetCount(r, 1)
	}
	return nil
}

// revokeByKey logs out a key. An invalid key is not an error, because the session is gone either way.
func (s *state) revokeByKey(c *fsmpb.RevokeSession, r *fsmpb.Result) *session.Error {
	if err := cmp.Or(check.KeyHash("key_hash", c.KeyHash), check.Address("address", c.Address)); err != nil {
		return err
	}
	key := session.KeyHash(c.KeyHash)
	if c.Caller != nil {
		if _, err := s.authorize(c.Caller, 0); err != nil {
			return err
		}
	}
	slot, _ := s.resolveKeyAnyAddress(key, c.Address, false) // a superseded key may revoke it too
	if slot == 0 {
		table.SetCount(r, 0)
		return nil
	}
	if c.Caller == nil {
		s.setSessionActor(slot, c.Address)
	}
	s.removeSession(s.sessions.browserSessionOf(slot), CauseLogout)
	table.SetCount(r, 1)
	return nil
}

func (s *state) revokeSessions(c *fsmpb.RevokeSessions, r *fsmpb.Result) *session.Error {
	if len(c.Ids) > MaxRevokeIDs {
		return reject.ClusterLimit("ids")
	}
	for _, id := range c.Ids {
		if err := check.SessionID("ids", id); err != nil {
			return err
		}
	}
	by, err := s.authorize(c.Caller, 0)
	ownOnly := isForbidden(err) && c.Caller.OrOwner
	if ownOnly {
		by, err = s.authorizeForOwnSessions(c.Caller)
	}
	if err != nil {
		return err
	}
	count := uint64(0)
	for _, id := range c.Ids {
		slot := s.findSessionServedByNode(s.Origin, session.ID(id))
		if slot == 0 || (ownOnly && s.sessions.at(slot).user != by.user) {
			continue
		}
		before := s.sessions.n
		s.removeSession(slot, CauseRevoked)
		count += uint64(before - s.sessions.n) // includes its delegated sessions
	}
	table.SetCount(r, count)
	return nil
}

// authorizeForOwnSessions authorizes a caller that acts only on its own user's sessions.
func (s *state) authorizeForOwnSessions(a *fsmpb.Caller) (caller, *session.Error) {
	return s.authorize(&fsmpb.Caller{KeyHash: a.KeyHash, Verified: a.Verified, Address: a.Address}, 0)
}

func (s *state) revokeUserSessions(c *fsmpb.RevokeUserSessions, r *fsmpb.Result) *session.Error {
	if err := cmp.Or(check.UserName("user", c.User), check.OptionalSessionID("except_id", c.ExceptId)); err != nil {
		return err
	}
	user := s.users.find(c.User)
	if _, err := s.authorize(c.Caller, user); err != nil {
		return err
	}
	if user == 0 {
		table.SetCount(r, 0)
		return nil
	}
	exempt := s.exemptSessionSeq(user, c.ExceptId)
	revokedCount := s.markUserSessionsRevoked(user, c.Permanent, exempt)
	table.SetCount(r, revokedCount)
	if s.events != nil {
		e := Event{Kind: EventUserSessionsRevoked, User: c.User, Count: revokedCount, Permanent: c.Permanent}
		if exempt != 0 {
			e.Session = session.ID(c.ExceptId)
		}
		s.events.add(e)
	}
	return nil
}

// exemptSessionSeq returns the sequence number of the user's active session with the given ID, or 0.
func (s *state) exemptSessionSeq(user userSlot, exceptID []byte) uint64 {
	if len(exceptID) == 0 {
		return 0
	}
	slot := s.findSessionServedByNode(s.Origin, session.ID(exceptID))
	if slot == 0 || s.sessions.at(slot).user != user {
		return 0
	}
	return s.sessions.at(slot).seq
}

// bulkRevocation covers a user's sessions with a sequence number below notBefore, except exempt (0 = none).
type bulkRevocation struct{ notBefore, exempt uint64 }

func (c bulkRevocation) covers(seq uint64) bool { return seq < c.notBefore && seq != c.exempt }

// userRevocations holds a user's bulk revocations, and the user's position in the queue for removing revoked sessions.
// Few users have any, so it is a separate blob.
type userRevocations struct {
	sessions, permanent bulkRevocation
	purgeTurn           uint64 // 0 = no session awaits removal
}

const revocationsBytes = 5 * 8

func parseRevocations(b []byte) (c userRevocations) {
	if len(b) != revocationsBytes {
		return c
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return userRevocations{bulkRevocation{at(0), at(1)}, bulkRevocation{at(2), at(3)}, at(4)}
}

func (c userRevocations) forSessionList(permanent bool) bulkRevocation {
	if permanent {
		return c.permanent
	}
	return c.sessions
}

func (us *userTable) revocationsOf(u *userRec) userRevocations {
	if u.revoked == 0 {
		return userRevocations{}
	}
	return parseRevocations(us.arena.Get(u.revoked))
}

func (us *userTable) setRevocations(u *userRec, c userRevocations) {
	us.arena.Free(u.revoked)
	u.revoked = 0
	if c != (userRevocations{}) {
		u.revoked = us.arena.Put(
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
	return u.revoked != 0 && us.revocationsOf(u).forSessionList(r.isPermanent()).covers(r.seq)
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
	revokedCount := s.sessions.sessionTreapForIndex(ofUser).size(*s.users.links.At(slot).treeRoot(permanent)) - survivors
	if revokedCount == 0 {
		return 0
	}
	s.subtractRevokedFromLimitCounts(slot, permanent, exempt)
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

// subtractRevokedFromLimitCounts removes a user's permanent or non-permanent sessions, except exempt, from the limit
// counters. It takes one step per policy.
func (s *state) subtractRevokedFromLimitCounts(slot userSlot, permanent bool, exempt uint64) {
	tree, root := s.sessions.sessionTreapForIndex(ofUser), s.users.links.At(slot).treeRoot(permanent)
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
			take(p, int(tree.rangeSummary(*root, newPolicyRangeKey(uint8(i), permanent)).count))
		}
	}
	*root = 0
	survivor := s.sessions.order.Find(exempt)
	s.sessions.subtractUserFromNodeCounts(slot, permanent, survivor)
	if survivor != 0 {
		*root = tree.insert(0, survivor)
		take(s.policies.at(s.sessions.at(survivor).policy), -1)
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
	slot := *s.users.links.At(user).circularListHead(permanent)
	revoked := s.users.revocationsOf(s.users.at(user)).forSessionList(permanent)
	if slot != 0 && !revoked.covers(s.sessions.at(slot).seq) {
		// At most one session, the exempt one, precedes the revoked sessions.
		slot = s.sessions.nextInCircularList(slot, ofUser)
	}
	if slot == 0 || !revoked.covers(s.sessions.at(slot).seq) {
		return 0
	}
	return slot
}
