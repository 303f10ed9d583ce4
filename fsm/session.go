package fsm

import (
	"iter"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// maxSessions is half the number of blobs that a size class of the arena can address.
const maxSessions = contract.MaxSessions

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

	user       uint32
	attributes mem.Ref
	agent      mem.Ref
	extras     mem.Ref
	keyHistory mem.Ref // earlier keys
	policy     uint8
	flags      uint8
	roles      uint8 // as granted to the session; see effectiveRoles for those that currently apply
	methods    uint8 // how its user authenticated
}

// sessionIndexPositions are derived from the records, so they are not part of a snapshot.
type sessionIndexPositions struct {
	heapPos [4]uint32 // in idle or overridden, absolute, inactive, recent
	// indexes of the sessionIndexNode for its user and its address; 0 = that user or address has no other session
	siblings [ownerKinds]uint32
}

// sessionTable holds the stored sessions and all their indexes.
type sessionTable struct {
	recs       mem.Pool[uint32, sessionRec]
	links      mem.Array[uint32, sessionIndexPositions]
	siblings   mem.Pool[uint32, sessionIndexNode]
	byKey      mem.Table[uint32]
	byRetired  mem.Table[uint32] // one entry per retired key
	byID       mem.Table[uint32]
	byAddress  mem.Table[uint32] // maps a client network to the root of the tree of its sessions
	order      mem.SeqIndex[uint32]
	nodes      sessionOwnerNodeTable // that own sessions
	delegated  map[uint32][]uint32   // delegated sessions by parent slot, in creation order
	identities *btree.BTreeG[providerIdentityIndexEntry]
	graces     *btree.BTreeG[sessionDueTime]
	// the sessions from identity providers, by their next revalidation and by the expiry of their claims
	due, unconfirmed *btree.BTreeG[sessionDueTime]
	lastSeq          uint64
	n                int
	live             int // neither permanent nor revoked
	revoked          int // covered by a bulk revocation, not permanent
	permanentRevoked int // covered by a bulk revocation, permanent
}

// initSessions discards all sessions. Sequence numbers continue.
func (s *state) initSessions() {
	s.sessions = sessionTable{
		lastSeq: s.sessions.lastSeq, graces: newDueTimeQueue(), identities: newProviderIdentityIndex(),
		due: newDueTimeQueue(), unconfirmed: newDueTimeQueue(),
	}
}

// newSession returns a record that is created and used now. It takes the user's next session number.
func (s *state) newSession(user uint32, policy uint8) sessionRec {
	u := s.mutableUser(user)
	u.lastNumber++
	return sessionRec{
		seq: s.sessions.lastSeq + 1, number: u.lastNumber, user: user, policy: policy, attributesVersion: s.index,
		createdMS: s.policies.byIndex[policy].newSessionCreationMS(s.ClockMS), lastUseMS: s.ClockMS,
	}
}

// sessionTreapForIndex returns the accessor for the per-user or the per-address session trees, as selected by kind.
func (ss *sessionTable) sessionTreapForIndex(kind int) sessionTreap {
	return sessionTreap{sessions: ss, kind: kind}
}

func (s *state) findByKeyHash(h session.KeyHash) uint32 {
	return s.sessions.byKey.Find(
		s.Hasher.HashRandomBytes(h[:]),
		func(slot uint32) bool { return s.sessions.recs.At(slot).key.Equal(h) },
	)
}

func (s *state) findByID(id session.ID) uint32 {
	return s.sessions.byID.Find(
		s.Hasher.HashRandomBytes(id[:]),
		func(slot uint32) bool { return s.sessions.recs.At(slot).id == id },
	)
}

// addressTreeRoot returns the root of the tree of an address's client network, or 0 if it has no session.
func (s *state) addressTreeRoot(address [16]byte) uint32 {
	return s.sessions.byAddress.Find(s.hashClientNetwork(address), func(slot uint32) bool {
		return sameClientNetwork(s.sessions.recs.At(slot).address, address)
	})
}

// findOldestByAddress returns the oldest session of an address's client network, or 0.
func (s *state) findOldestByAddress(address [16]byte) uint32 {
	return s.sessions.sessionTreapForIndex(ofAddress).oldest(s.addressTreeRoot(address))
}

func (s *state) mutableSession(slot uint32) *sessionRec {
	return s.sessions.recs.Mutable(slot, s.SnapshotGen)
}

// isActive reports whether a stored session is active at the replicated clock. Validity never depends on removal, which
// follows later.
func (s *state) isActive(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	u := s.users.recs.At(r.user)
	return !u.isDisabled() && !s.isBulkRevoked(u, r) && s.ClockMS < s.sessionDeadlineMS(r) && s.isParentAlive(r)
}

// storeSession inserts and indexes a record with a higher sequence number than all others.
func (s *state) storeSession(rec sessionRec) uint32 {
	ss := &s.sessions
	slot := ss.recs.Alloc(s.SnapshotGen)
	ss.links.EnsureAllocated(slot)
	*s.mutableSession(slot) = rec
	ss.byKey.Insert(s.Hasher.HashRandomBytes(rec.key[:]), slot)
	ss.byID.Insert(s.Hasher.HashRandomBytes(rec.id[:]), slot)
	ss.order.Append(rec.seq, slot)
	s.addToUserIndex(slot, &rec)
	s.addToAddressIndex(slot, rec.address)
	s.scheduleExpiry(slot)
	s.indexKeyHistory(slot)
	sessionKeys{s}.stored(slot)
	s.indexRelations(slot)
	s.scheduleDeviceBindingDeadline(slot)
	ss.lastSeq = rec.seq
	ss.n++
	s.adjustSessionCounts(&rec, 1)
	return slot
}

// removeSession removes a session from all indexes. It also removes the user if the user has no account and no other
// session. Every removal goes through here and is reported with its cause.
func (s *state) removeSession(slot uint32, cause SessionEndCause) {
	ss := &s.sessions
	rec := *ss.recs.At(slot)
	if !s.isAnonymous(&rec) {
		s.activity.CountEnd(int(cause))
		s.emitSessionEvent(slot, Event{Kind: EventSessionEnded, Cause: cause})
	}
	if s.removed != nil {
		s.removed(rec.id, cause)
	}
	sessionKeys{s}.ended(slot, cause)
	s.unindexRelations(slot)
	s.freeDeviceBinding(slot)
	s.adjustSessionCounts(&rec, -1)
	s.unscheduleExpiry(slot)
	s.removeFromAddressIndex(slot, rec.address)
	s.removeFromUserIndex(slot, &rec)
	ss.order.Remove(rec.seq)
	ss.byID.Remove(s.Hasher.HashRandomBytes(rec.id[:]), slot)
	ss.byKey.Remove(s.Hasher.HashRandomBytes(rec.key[:]), slot)
	s.dropKeyHistory(slot)
	s.releaseSealKeys(s.arena.Get(rec.attributes))
	s.arena.Free(rec.attributes)
	s.arena.Free(rec.agent)
	s.freeValue(&rec)
	if rec.flags&sessionRelated != 0 {
		s.arena.Free(s.optionalFieldsOf(&rec).related)
	}
	s.arena.Free(rec.extras)
	ss.freeSessionIndexNodes(slot)
	*s.mutableSession(slot), *ss.links.At(slot) = sessionRec{}, sessionIndexPositions{}
	if ss.recs.Release(slot) {
		ss.links.FreeChunkContaining(slot)
	}
	ss.n--
	s.dropUserIfUnused(rec.user)
}

// adjustSessionCounts adds n (1 or -1) to the counters that limits use.
func (s *state) adjustSessionCounts(rec *sessionRec, delta int) {
	revoked := s.isBulkRevoked(s.users.recs.At(rec.user), rec)
	s.adjustOwnerNodeSessionCounts(rec, delta, !revoked)
	switch {
	case rec.isDelegated(): // limits do not count it
	case revoked:
		if rec.isPermanent() {
			s.sessions.permanentRevoked += delta
		} else {
			s.sessions.revoked += delta
		}
	case rec.isPermanent():
		s.policies.byIndex[rec.policy].livePermanent += delta
	default:
		s.policies.byIndex[rec.policy].live += delta
		s.sessions.live += delta
	}
}

// replaceSessionKey replaces a session's key. The old key becomes unknown.
func (s *state) replaceSessionKey(slot uint32, key session.KeyHash) {
	rec := s.mutableSession(slot)
	s.sessions.byKey.Remove(s.Hasher.HashRandomBytes(rec.key[:]), slot)
	rec.key = key
	s.sessions.byKey.Insert(s.Hasher.HashRandomBytes(key[:]), slot)
}

// sessionsInOrder iterates over all stored sessions in the order of their creation. The caller may remove them.
func (s *state) sessionsInOrder() iter.Seq2[uint32, *sessionRec] {
	return func(yield func(uint32, *sessionRec) bool) {
		for next := uint64(1); ; {
			seq, slot, ok := s.sessions.order.Get(s.sessions.order.Seek(next))
			if !ok || !yield(slot, s.sessions.recs.At(slot)) {
				return
			}
			next = seq + 1
		}
	}
}

// A node-local session (CreateSession.node_only) is owned by the node that created it. Only that node accepts its key,
// lists it and includes it in statistics. Otherwise it is a normal session: limits count it, it expires, and revoking
// its user's sessions at any node revokes it.

// sessionOwnerNodeTable lists the nodes that own sessions. Records refer to them by index, which differs between
// servers.
type sessionOwnerNodeTable struct {
	all     []*sessionOwnerNode
	indexes map[string]uint32 // by id
}

type sessionOwnerNode struct {
	id       string
	recorded int
	active   map[userSessionListKey]int // sessions that are not revoked
}

// userSessionListKey identifies one of a user's two session lists: permanent or non-permanent.
type userSessionListKey struct {
	user      uint32
	permanent bool
}

// ensureOwnerNodeIndex returns the index of a node, adding it if needed.
func (s *state) ensureOwnerNodeIndex(id string) uint32 {
	n := &s.sessions.nodes
	if index, known := n.indexes[id]; known {
		return index
	}
	if n.indexes == nil {
		n.indexes = map[string]uint32{}
	}
	index := uint32(len(n.all))
	n.all, n.indexes[id] = append(n.all, &sessionOwnerNode{id: id, active: map[userSessionListKey]int{}}), index
	return index
}

// ownerNodeID returns the id of the node that owns a session; "" = every node serves it.
func (s *state) ownerNodeID(r *sessionRec) string {
	if r.flags&sessionNodeLocal == 0 {
		return ""
	}
	return s.sessions.nodes.all[s.optionalFieldsOf(r).node].id
}

// isSessionServedByNode reports whether a node serves a session.
func (s *state) isSessionServedByNode(node string, slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return r.flags&sessionNodeLocal == 0 || s.ownerNodeID(r) == node
}

// findSessionServedByNode returns the active session with an id if node serves it, or 0.
func (s *state) findSessionServedByNode(node string, id session.ID) uint32 {
	slot := s.findByID(id)
	if slot == 0 || !s.isActive(slot) || !s.isSessionServedByNode(node, slot) {
		return 0
	}
	return slot
}

// setOwnerNode makes an active session local to the command's node, or shared if owned is 0.
func (s *state) setOwnerNode(slot uint32, owned uint8) {
	rec := s.mutableSession(slot)
	s.adjustOwnerNodeSessionCounts(rec, -1, true)
	x := s.optionalFieldsOf(rec)
	rec.flags, x.node = rec.flags&^sessionNodeLocal|owned, 0
	if owned != 0 {
		x.node = s.ensureOwnerNodeIndex(s.Origin)
	}
	s.setOptionalFields(rec, x)
	s.adjustOwnerNodeSessionCounts(rec, 1, true)
}

// adjustOwnerNodeSessionCounts adds n (1 or -1) to the counts of the node that owns a session.
func (s *state) adjustOwnerNodeSessionCounts(rec *sessionRec, delta int, active bool) {
	if rec.flags&sessionNodeLocal == 0 {
		return
	}
	owner := s.sessions.nodes.all[s.optionalFieldsOf(rec).node]
	owner.recorded += delta
	if !active {
		return
	}
	key := userSessionListKey{rec.user, rec.isPermanent()}
	owner.active[key] += delta
	if owner.active[key] == 0 {
		delete(owner.active, key)
	}
}

// subtractUserFromNodeSessionCounts removes a user's permanent or non-permanent sessions from the per-node counts,
// except survivor (0 = none).
func (s *state) subtractUserFromNodeSessionCounts(user uint32, permanent bool, survivor uint32) {
	key := userSessionListKey{user, permanent}
	for _, n := range s.sessions.nodes.all {
		delete(n.active, key)
	}
	if survivor == 0 {
		return
	}
	if r := s.sessions.recs.At(survivor); r.flags&sessionNodeLocal != 0 {
		s.sessions.nodes.all[s.optionalFieldsOf(r).node].active[key] = 1
	}
}

// countSessionsOnOtherNodes counts a user's active sessions that other nodes own. For user 0 it counts all their stored
// sessions.
func (s *state) countSessionsOnOtherNodes(node string, user uint32) (count int) {
	for _, n := range s.sessions.nodes.all {
		switch {
		case n.id == node:
		case user == 0:
			count += n.recorded
		default:
			count += n.active[userSessionListKey{user, false}] + n.active[userSessionListKey{user, true}]
		}
	}
	return count
}
