package fsm

import (
	"iter"

	"github.com/google/btree"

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
	env   *table.Env
	arena *mem.Arena

	recs       mem.Pool[sessionSlot, sessionRec]
	links      mem.Array[sessionSlot, sessionIndexPositions]
	siblings   mem.Pool[uint32, sessionIndexNode]
	byKey      mem.Table[sessionSlot]
	byRetired  mem.Table[sessionSlot] // one entry per retired key
	byID       mem.Table[sessionSlot]
	byAddress  mem.Table[sessionSlot] // maps a client network to the root of the tree of its sessions
	order      mem.SeqIndex[sessionSlot]
	nodes      sessionOwnerNodeTable         // that own sessions
	delegated  map[sessionSlot][]sessionSlot // delegated sessions by parent slot, in creation order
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

// clear discards all sessions. Sequence numbers continue.
func (ss *sessionTable) clear() {
	*ss = sessionTable{
		env: ss.env, arena: ss.arena, lastSeq: ss.lastSeq, identities: newProviderIdentityIndex(),
		graces: newDueTimeQueue(), due: newDueTimeQueue(), unconfirmed: newDueTimeQueue(),
	}
}

// at returns a record for reading. The pointer is valid until the next call of mutable.
func (ss *sessionTable) at(slot sessionSlot) *sessionRec { return ss.recs.At(slot) }

// newSession returns a record that is created and used now. It takes the user's next session number.
func (s *state) newSession(user userSlot, policy uint8) sessionRec {
	u := s.users.mutable(user)
	u.lastNumber++
	return sessionRec{
		seq: s.sessions.lastSeq + 1, number: u.lastNumber, user: user, policy: policy, attributesVersion: s.index,
		createdMS: s.policies.at(policy).newSessionCreationMS(s.ClockMS), lastUseMS: s.ClockMS,
	}
}

// sessionTreapForIndex returns the accessor for the per-user or the per-address session trees, as selected by kind.
func (ss *sessionTable) sessionTreapForIndex(kind int) sessionTreap {
	return sessionTreap{sessions: ss, kind: kind}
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

// addressTreeRoot returns the root of the tree of an address's client network, or 0 if it has no session.
func (ss *sessionTable) addressTreeRoot(address [16]byte) sessionSlot {
	return ss.byAddress.Find(ss.hashClientNetwork(address), func(slot sessionSlot) bool {
		return sameClientNetwork(ss.at(slot).address, address)
	})
}

// findOldestByAddress returns the oldest session of an address's client network, or 0.
func (ss *sessionTable) findOldestByAddress(address [16]byte) sessionSlot {
	return ss.sessionTreapForIndex(ofAddress).oldest(ss.addressTreeRoot(address))
}

func (ss *sessionTable) mutable(slot sessionSlot) *sessionRec {
	return ss.recs.Mutable(slot, ss.env.SnapshotGen)
}

// isActive reports whether a stored session is active at the replicated clock. Validity never depends on removal, which
// follows later.
func (s *state) isActive(slot sessionSlot) bool {
	r := s.sessions.at(slot)
	u := s.users.at(r.user)
	return !u.isDisabled() && !s.users.isBulkRevoked(u, r) && s.ClockMS < s.timers.deadlineMS(r) && s.isParentAlive(r)
}

// storeSession inserts and indexes a record with a higher sequence number than all others.
func (s *state) storeSession(rec sessionRec) sessionSlot {
	ss := &s.sessions
	slot := ss.recs.Alloc(s.SnapshotGen)
	ss.links.EnsureAllocated(slot)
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
	return slot
}

// removeSession removes a session from all indexes. It also removes the user if the user has no account and no other
// session. Every removal goes through here and is reported with its cause.
func (s *state) removeSession(slot sessionSlot, cause SessionEndCause) {
	ss := &s.sessions
	rec := *ss.at(slot)
	if !s.isAnonymous(&rec) {
		s.activity.CountEnd(int(cause))
		s.emitSessionEvent(slot, Event{Kind: EventSessionEnded, Cause: cause})
	}
	if s.removed != nil {
		s.removed(rec.id, cause)
	}
	sessionKeys{s}.ended(slot, cause)
	s.unindexRelations(slot)
	s.sessions.freeDeviceBinding(slot)
	s.adjustSessionCounts(&rec, -1)
	s.timers.unschedule(slot)
	s.sessions.removeFromAddressIndex(slot, rec.address)
	s.removeFromUserIndex(slot, &rec)
	ss.order.Remove(rec.seq)
	ss.byID.Remove(s.Hasher.HashRandomBytes(rec.id[:]), slot)
	ss.byKey.Remove(s.Hasher.HashRandomBytes(rec.key[:]), slot)
	s.sessions.dropKeyHistory(slot)
	s.releaseSealKeys(s.arena.Get(rec.attributes))
	s.arena.Free(rec.attributes)
	s.arena.Free(rec.agent)
	s.sessions.freeValue(&rec)
	if rec.flags&sessionRelated != 0 {
		s.arena.Free(s.sessions.optionalFieldsOf(&rec).related)
	}
	s.arena.Free(rec.extras)
	ss.freeSessionIndexNodes(slot)
	*s.sessions.mutable(slot), *ss.links.At(slot) = sessionRec{}, sessionIndexPositions{}
	if ss.recs.Release(slot) {
		ss.links.FreeChunkContaining(slot)
	}
	ss.n--
	s.users.dropIfUnused(rec.user)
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

// replaceKey replaces a session's key. The old key becomes unknown.
func (ss *sessionTable) replaceKey(slot sessionSlot, key session.KeyHash) {
	rec := ss.mutable(slot)
	ss.byKey.Remove(ss.env.Hasher.HashRandomBytes(rec.key[:]), slot)
	rec.key = key
	ss.byKey.Insert(ss.env.Hasher.HashRandomBytes(key[:]), slot)
}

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
	user      userSlot
	permanent bool
}

// ensureOwnerNodeIndex returns the index of a node, adding it if needed.
func (ss *sessionTable) ensureOwnerNodeIndex(id string) uint32 {
	n := &ss.nodes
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
func (ss *sessionTable) ownerNodeID(r *sessionRec) string {
	if r.flags&sessionNodeLocal == 0 {
		return ""
	}
	return ss.nodes.all[ss.optionalFieldsOf(r).node].id
}

// isServedByNode reports whether a node serves a session.
func (ss *sessionTable) isServedByNode(node string, slot sessionSlot) bool {
	r := ss.at(slot)
	return r.flags&sessionNodeLocal == 0 || ss.ownerNodeID(r) == node
}

// findSessionServedByNode returns the active session with an id if node serves it, or 0.
func (s *state) findSessionServedByNode(node string, id session.ID) sessionSlot {
	slot := s.sessions.findByID(id)
	if slot == 0 || !s.isActive(slot) || !s.sessions.isServedByNode(node, slot) {
		return 0
	}
	return slot
}

// setOwnerNode makes an active session local to the command's node, or shared if owned is 0.
func (ss *sessionTable) setOwnerNode(slot sessionSlot, owned uint8) {
	rec := ss.mutable(slot)
	ss.adjustNodeCounts(rec, -1, true)
	x := ss.optionalFieldsOf(rec)
	rec.flags, x.node = rec.flags&^sessionNodeLocal|owned, 0
	if owned != 0 {
		x.node = ss.ensureOwnerNodeIndex(ss.env.Origin)
	}
	ss.setOptionalFields(rec, x)
	ss.adjustNodeCounts(rec, 1, true)
}

// adjustNodeCounts adds n (1 or -1) to the counts of the node that owns a session.
func (ss *sessionTable) adjustNodeCounts(rec *sessionRec, delta int, active bool) {
	if rec.flags&sessionNodeLocal == 0 {
		return
	}
	owner := ss.nodes.all[ss.optionalFieldsOf(rec).node]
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

// subtractUserFromNodeCounts removes a user's permanent or non-permanent sessions from the per-node counts,
// except survivor (0 = none).
func (ss *sessionTable) subtractUserFromNodeCounts(user userSlot, permanent bool, survivor sessionSlot) {
	key := userSessionListKey{user, permanent}
	for _, n := range ss.nodes.all {
		delete(n.active, key)
	}
	if survivor == 0 {
		return
	}
	if r := ss.at(survivor); r.flags&sessionNodeLocal != 0 {
		ss.nodes.all[ss.optionalFieldsOf(r).node].active[key] = 1
	}
}

// countOnOtherNodes counts a user's active sessions that other nodes own. For user 0 it counts all their stored
// sessions.
func (ss *sessionTable) countOnOtherNodes(node string, user userSlot) (count int) {
	for _, n := range ss.nodes.all {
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
