package fsm

import (
	"iter"
	"math"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// maxSessions is half the number of blobs that a size class of the arena can address.
const maxSessions = contract.MaxSessions

// sessionSlot is the position of a session in its table; 0 = none. Slots are reused, and differ between replicas.
type sessionSlot uint32

// sessionRec is a session as snapshots see it: plain data, 128 bytes.
type sessionRec struct {
	key     session.KeyHash
	id      session.ID
	address [16]byte // zero = unknown

	seq               uint64 // 0 = free
	number            uint64
	createdMS         int64
	lastUseMS         int64
	attributesVersion uint64

	user       userSlot
	attributes mem.Ref
	userAgent  mem.Ref
	optional   mem.Ref
	keyHistory mem.Ref // earlier keys
	policy     uint8
	flags      uint8
	roles      uint8 // as granted to the session; see effectiveRoles for those that currently apply
	methods    uint8 // how its user authenticated
}

// The bits of sessionRec.flags.
const (
	sessionPermanent    = 1 << iota // never expires
	sessionIdleOverride             // has a per-session idle timeout: see optionalFields
	// its last recorded use was a tickle, not user activity; see optionalFields
	sessionTickled
	sessionAddressBound // bound to its address, regardless of its policy
	sessionNodeLocal    // served by one node only: see optionalFields
	// an application's session: its key hash is that of a Redis key name and cannot authenticate; see optionalFields
	sessionInApplication
	sessionHasRelations // it has relations: see optionalFields
	sessionNeedsDevice  // it is bound to a device, or must soon be bound; see optionalFields

	flagsWithOptionalFields = sessionIdleOverride | sessionTickled | sessionNodeLocal | sessionInApplication |
		sessionHasRelations | sessionNeedsDevice
)

func (r *sessionRec) isPermanent() bool { return r.flags&sessionPermanent != 0 }

func (r *sessionRec) hasIdleOverride() bool { return r.flags&sessionIdleOverride != 0 }

func (r *sessionRec) isTickled() bool { return r.flags&sessionTickled != 0 }

func (r *sessionRec) belongsToApplication() bool { return r.flags&sessionInApplication != 0 }

// sessionLinks are derived from the records, so they are not part of a snapshot.
type sessionLinks struct {
	heapPos [4]uint32 // in idle or overridden, absolute, inactive, recent
	// indexes of the siblingLinks for its user and its address; 0 = that user or address has no other session
	siblings [ownerKinds]uint32
}

// sessionTable holds the stored sessions and all their indexes.
type sessionTable struct {
	env   *table.Env
	arena *mem.Arena

	recs       mem.Pool[sessionSlot, sessionRec]
	links      mem.Array[sessionSlot, sessionLinks]
	siblings   mem.Pool[uint32, siblingLinks]
	byKey      mem.Table[sessionSlot]
	byRetired  mem.Table[sessionSlot] // one entry per retired key
	byID       mem.Table[sessionSlot]
	byAddress  mem.Table[sessionSlot] // maps a client network to the root of the treap of its sessions
	order      mem.SeqIndex[sessionSlot]
	nodes      ownerNodeTable                      // that own sessions
	delegated  mem.Map[sessionSlot, []sessionSlot] // delegated sessions by parent slot, in creation order
	siteKeys   mem.Map[userSlot, []sessionSlot]    // in creation order
	identities *btree.BTreeG[providerIdentityIndexEntry]
	graces     *btree.BTreeG[sessionDueTime]
	// the sessions of identity providers and directories, by their next revalidation or recheck, and by their expiry
	revalidations, rechecks, claimExpiries *btree.BTreeG[sessionDueTime]
	unconfirmed                            int // of these, the sessions whose last attempt had no result
	lastSeq                                uint64
	n                                      int
	live                                   int // neither permanent nor revoked
	revoked                                int // covered by a bulk revocation, not permanent
	permanentRevoked                       int // covered by a bulk revocation, permanent

	serviceBytes        [math.MaxUint8 + 1]int64 // by policy; see adjustServiceCharge
	tickleReserveBytes  [math.MaxUint8 + 1]int64 // by policy; see adjustTickleReserve
	renewalReserveBytes int64                    // see adjustRenewalReserve
}

// clear discards all sessions. Sequence numbers continue.
func (ss *sessionTable) clear() {
	*ss = sessionTable{
		env: ss.env, arena: ss.arena, lastSeq: ss.lastSeq, identities: newProviderIdentityIndex(),
		graces: newDueTimeQueue(), revalidations: newDueTimeQueue(), claimExpiries: newDueTimeQueue(),
		rechecks: newDueTimeQueue(),
	}
	ss.recs.Attach(&ss.links)
}

// at returns a record for reading. The pointer is valid until the next call of mutable.
func (ss *sessionTable) at(slot sessionSlot) *sessionRec { return ss.recs.At(slot) }

func (ss *sessionTable) mutable(slot sessionSlot) *sessionRec {
	return ss.recs.Mutable(slot, ss.env.SnapshotGen)
}

func (ss *sessionTable) idAt(slot sessionSlot) []byte { return ss.at(slot).id[:] }

// all iterates over all stored sessions in the order of their creation. The caller may remove them.
func (ss *sessionTable) all() iter.Seq2[sessionSlot, *sessionRec] {
	return func(yield func(sessionSlot, *sessionRec) bool) {
		for next := uint64(1); ; {
			seq, slot, ok := ss.order.Get(ss.order.Seek(next))
			if !ok || !yield(slot, ss.at(slot)) {
				return
			}
			next = seq + 1
		}
	}
}

// older returns the session that was created first; 0 means none.
func (ss *sessionTable) older(a, b sessionSlot) sessionSlot {
	if a == 0 || (b != 0 && ss.at(b).seq < ss.at(a).seq) {
		return b
	}
	return a
}

func (ss *sessionTable) findByKeyHash(h session.KeyHash) sessionSlot {
	return ss.byKey.Find(
		ss.env.Hasher.HashRandomBytes(h[:]),
		func(slot sessionSlot) bool { return ss.at(slot).key.Equal(h) },
	)
}

func (ss *sessionTable) findByID(id session.ID) sessionSlot {
	return ss.byID.Find(
		ss.env.Hasher.HashRandomBytes(id[:]),
		func(slot sessionSlot) bool { return ss.at(slot).id == id },
	)
}

func (ss *sessionTable) isKeyOrIDTaken(key *fsmpb.CreateSession) bool {
	return ss.isKeyTaken(session.KeyHash(key.KeyHash)) || ss.findByID(session.ID(key.Id)) != 0
}

// replaceKey replaces a session's key. The old key becomes unknown.
func (ss *sessionTable) replaceKey(slot sessionSlot, key session.KeyHash) {
	rec := ss.mutable(slot)
	ss.byKey.Remove(ss.env.Hasher.HashRandomBytes(rec.key[:]), slot)
	rec.key = key
	ss.byKey.Insert(ss.env.Hasher.HashRandomBytes(key[:]), slot)
}

// isActive reports whether a stored session is active at the replicated clock. Validity never depends on removal, which
// follows later.
func (s *state) isActive(slot sessionSlot) bool {
	r := s.sessions.at(slot)
	u := s.users.at(r.user)
	return !u.isDisabled() && !s.users.isBulkRevoked(u, r) && s.ClockMS < s.timers.deadlineMS(r) && s.isParentAlive(r)
}

// newSession returns a record that is created and used now. It takes the user's next session number.
func (s *state) newSession(user userSlot, policy uint8) sessionRec {
	u := s.users.mutable(user)
	u.lastNumber++
	return sessionRec{
		seq: s.sessions.lastSeq + 1, number: u.lastNumber, user: user, policy: policy, attributesVersion: s.index,
		createdMS: s.policies.at(policy).newSessionCreationMS(s.ClockMS), lastUseMS: s.ClockMS,
	}
}

// storeSession inserts and indexes a record with a higher sequence number than all others.
func (s *state) storeSession(rec sessionRec) sessionSlot {
	ss := &s.sessions
	slot := ss.recs.Alloc(s.SnapshotGen)
	*s.sessions.mutable(slot) = rec
	ss.byKey.Insert(s.Hasher.HashRandomBytes(rec.key[:]), slot)
	ss.byID.Insert(s.Hasher.HashRandomBytes(rec.id[:]), slot)
	ss.order.Append(rec.seq, slot)
	s.addToUserIndex(slot, &rec)
	s.sessions.addToAddressIndex(slot, rec.address)
	s.timers.schedule(slot)
	s.sessions.indexKeyHistory(slot)
	sessionKeys{s}.stored(slot)
	s.sessions.indexRelations(slot)
	s.sessions.scheduleDeviceBindingDeadline(slot)
	ss.lastSeq = rec.seq
	ss.n++
	s.adjustSessionCounts(&rec, 1)
	s.adjustCharges(&rec, 1)
	ss.adjustTickleReserve(&rec, 1)
	return slot
}

// removeSession removes a session from all indexes. It also removes the user if the user has no account and no other
// session. Every removal goes through here and is reported with its cause.
func (s *state) removeSession(slot sessionSlot, cause SessionEndCause) {
	ss := &s.sessions
	rec := *ss.at(slot)
	if !s.isAnonymous(&rec) {
		s.activity.CountEnd(int(cause))
		s.emitSessionEvent(slot, Event{Kind: EventSessionEnded, Cause: cause, Reason: endReason(&rec, cause)})
	}
	if s.removed != nil {
		s.removed(rec.id, cause)
	}
	sessionKeys{s}.ended(slot, cause)
	s.sessions.dropKeyHistory(slot)
	s.adjustCharges(ss.at(slot), -1) // while it has its tokens
	ss.adjustTickleReserve(&rec, -1)
	s.unindexRelations(slot)
	s.sessions.freeDeviceBinding(slot)
	s.adjustSessionCounts(&rec, -1)
	s.timers.unschedule(slot)
	s.sessions.removeFromAddressIndex(slot, rec.address)
	s.removeFromUserIndex(slot, &rec)
	ss.order.Remove(rec.seq)
	ss.byID.Remove(s.Hasher.HashRandomBytes(rec.id[:]), slot)
	ss.byKey.Remove(s.Hasher.HashRandomBytes(rec.key[:]), slot)
	s.releaseSealKeys(s.arena.Get(rec.attributes))
	s.arena.Free(rec.attributes)
	s.arena.Free(rec.userAgent)
	s.sessions.freeValue(&rec)
	if rec.flags&sessionHasRelations != 0 {
		s.arena.Free(s.sessions.optionalFieldsOf(&rec).relations)
	}
	s.arena.Free(rec.optional)
	ss.freeSiblingLinks(slot)
	*s.sessions.mutable(slot), *ss.links.At(slot) = sessionRec{}, sessionLinks{}
	ss.recs.Release(slot)
	ss.n--
	s.users.dropIfUnused(rec.user)
}

// removeAndReport removes a session as a side effect of a command, and adds it to Applied.Ended.
func (s *state) removeAndReport(slot sessionSlot, cause SessionEndCause) {
	deadline := s.timers.deadlineMS(s.sessions.at(slot))
	s.effects.ended = append(s.effects.ended, s.newEndedSession(slot, deadline, cause))
	s.removeSession(slot, cause)
}

// removeEndedSession removes an expired or revoked session ahead of the background removal.
func (s *state) removeEndedSession(slot sessionSlot) {
	s.events.withoutActor(func() { s.removeAndReport(slot, s.timers.endCauseOf(s.sessions.at(slot))) })
}

func (s *state) newEndedSession(slot sessionSlot, deadline int64, cause SessionEndCause) EndedSession {
	r := s.sessions.at(slot)
	return EndedSession{
		ID: r.id, Number: r.number, User: string(s.users.name(r.user)),
		Cause: cause, DeadlineMS: zeroIfNeverExpires(deadline),
	}
}

// adjustSessionCounts adds n (1 or -1) to the counters that limits use.
func (s *state) adjustSessionCounts(rec *sessionRec, delta int) {
	revoked := s.users.isBulkRevoked(s.users.at(rec.user), rec)
	s.sessions.adjustNodeCounts(rec, delta, !revoked)
	switch {
	case rec.isDelegated(): // limits do not count it
	case revoked:
		if rec.isPermanent() {
			s.sessions.permanentRevoked += delta
		} else {
			s.sessions.revoked += delta
		}
	case rec.isPermanent():
		s.policies.at(rec.policy).livePermanent += delta
	default:
		s.policies.at(rec.policy).live += delta
		s.sessions.live += delta
	}
}
