package fsm

import (
	"iter"
	"unicode/utf8"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// maxSessions is far below what slots and blobs can name.
const maxSessions = 1 << 26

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
	roles      uint8 // that it was given; rolesOf tells which are in force
	methods    uint8 // by which its user proved who it is
}

// sessionLinks are what can be computed from the records, and so is no part of a snapshot.
type sessionLinks struct {
	heapPos [4]uint32          // in idle or own, absolute, inactive, recent
	kin     [ownerKinds]uint32 // its places among its user's sessions and its address's; 0 = it is alone
}

// sessions holds the recorded sessions, with every way to find one.
type sessions struct {
	recs             mem.Pool[sessionRec]
	links            mem.Array[sessionLinks]
	kin              mem.Pool[kin]
	byKey            mem.Table
	byRetired        mem.Table // retired keys, so that a session may be there many times
	byID             mem.Table
	byAddress        mem.Table // the root of each client's tree, by the network
	order            mem.SeqLog
	nodes            nodes // that own sessions
	spaces           []*space
	spacePlaces      map[spaceKey]uint32
	programs         map[uint32][]uint32 // the sessions of programs that a session has, in the order of creation
	identities       *btree.BTreeG[identified]
	graces           *btree.BTreeG[graceEnd]
	lastSeq          uint64
	n                int
	live             int // neither permanent nor revoked
	revoked          int // killed by a change of their user, and not permanent
	permanentRevoked int // the same, and permanent
}

// initSessions discards all sessions, tombstones and used logout tokens. Sequence numbers continue.
func (s *state) initSessions() {
	s.sessions = sessions{
		lastSeq: s.sessions.lastSeq, graces: newGraces(), identities: newIdentities(), spacePlaces: map[spaceKey]uint32{},
	}
	s.tombstones = ttlmap.New[tombstone](ttlmap.ByExpiry, s.hasher, &s.shared)
	s.logouts = ttlmap.New[struct{}](ttlmap.ByExpiry, s.hasher, &s.shared)
}

// newSession returns a record that is created and used now. It takes the user's next session number.
func (s *state) newSession(user uint32, policy uint8) sessionRec {
	u := s.mutUser(user)
	u.lastNumber++
	return sessionRec{
		seq: s.sessions.lastSeq + 1, number: u.lastNumber, user: user, policy: policy, attributesVersion: s.index,
		createdMS: s.policies.byIndex[policy].creationTime(s.clock), lastUseMS: s.clock,
	}
}

// tree gives access to the trees of a kind of owner.
func (ss *sessions) tree(kind int) ownerTree { return ownerTree{sessions: ss, kind: kind} }

func (s *state) findKey(h session.KeyHash) uint32 {
	return s.sessions.byKey.Find(
		s.hasher.Random(h[:]),
		func(slot uint32) bool { return s.sessions.recs.At(slot).key.Equal(h) },
	)
}

func (s *state) findID(id session.ID) uint32 {
	return s.sessions.byID.Find(
		s.hasher.Random(id[:]),
		func(slot uint32) bool { return s.sessions.recs.At(slot).id == id },
	)
}

// addressRoot returns the root of the tree of an address's client, 0 when there is no session from there.
func (s *state) addressRoot(address [16]byte) uint32 {
	return s.sessions.byAddress.Find(s.hashClient(address), func(slot uint32) bool {
		return sameClient(s.sessions.recs.At(slot).address, address)
	})
}

// findAddress returns the oldest session of an address's client, 0 when there is none.
func (s *state) findAddress(address [16]byte) uint32 {
	return s.sessions.tree(ofAddress).oldest(s.addressRoot(address))
}

func (s *state) mutSession(slot uint32) *sessionRec { return s.sessions.recs.Mut(slot, s.shared) }

// alive judges a recorded session at the replicated clock. Removal follows later and decides nothing.
func (s *state) alive(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	u := s.users.recs.At(r.user)
	return !u.disabled() && !s.revoked(u, r) && s.clock < s.deadline(r) && s.parentLives(r)
}

// placeSession stores a record whose sequence number is greater than all before, and indexes it.
func (s *state) placeSession(rec sessionRec) uint32 {
	ss := &s.sessions
	slot := ss.recs.Take(s.shared)
	ss.links.Ensure(slot)
	*s.mutSession(slot) = rec
	ss.byKey.Insert(s.hasher.Random(rec.key[:]), slot)
	ss.byID.Insert(s.hasher.Random(rec.id[:]), slot)
	ss.order.Append(rec.seq, slot)
	s.linkUser(slot, &rec)
	s.linkAddress(slot, rec.address)
	s.arm(slot)
	s.indexKeyHistory(slot)
	s.addToSpace(&rec)
	s.relate(slot)
	s.queueRegistration(slot)
	ss.lastSeq = rec.seq
	ss.n++
	s.countSession(&rec, 1)
	return slot
}

// removeSession takes a session out of everything, and its user's shell with it when it was the last one. Every end
// passes here and is reported with its cause.
func (s *state) removeSession(slot uint32, cause Cause) {
	ss := &s.sessions
	rec := *ss.recs.At(slot)
	if !s.isVisitor(&rec) {
		s.activity.now().ends[cause]++
		if s.events != nil {
			s.reportSession(EventSessionEnded, slot, func(e *Event) { e.Cause = cause })
		}
	}
	if s.removed != nil {
		s.removed(rec.id, cause)
	}
	s.recordEnd(&rec, cause)
	s.notifySessionRemoval(&rec, cause)
	s.unrelate(slot)
	s.removeFromSpace(&rec)
	s.dropDevice(slot)
	s.countSession(&rec, -1)
	s.disarm(slot)
	s.unlinkAddress(slot, rec.address)
	s.unlinkUser(slot, &rec)
	ss.order.Remove(rec.seq)
	ss.byID.Remove(s.hasher.Random(rec.id[:]), slot)
	ss.byKey.Remove(s.hasher.Random(rec.key[:]), slot)
	s.dropKeyHistory(slot)
	s.countSealed(s.arena.Get(rec.attributes), -1)
	s.arena.Drop(rec.attributes, s.shared)
	s.arena.Drop(rec.agent, s.shared)
	if rec.ofApplication() {
		s.arena.Drop(s.extrasOf(&rec).value, s.shared)
	}
	if rec.flags&sessionRelated != 0 {
		s.arena.Drop(s.extrasOf(&rec).related, s.shared)
	}
	s.arena.Drop(rec.extras, s.shared)
	ss.dropKin(slot)
	*s.mutSession(slot), *ss.links.At(slot) = sessionRec{}, sessionLinks{}
	if ss.recs.Release(slot) {
		ss.links.Discard(slot)
	}
	ss.n--
	s.dropIfForgotten(rec.user)
}

// countSession adds a session to the counters that limits are about, or with -1 takes it out.
func (s *state) countSession(rec *sessionRec, n int) {
	revoked := s.revoked(s.users.recs.At(rec.user), rec)
	s.countAtNode(rec, n, !revoked)
	switch {
	case rec.ofProgram(): // limits do not count it
	case revoked:
		if rec.permanent() {
			s.sessions.permanentRevoked += n
		} else {
			s.sessions.revoked += n
		}
	case rec.permanent():
		s.policies.byIndex[rec.policy].livePermanent += n
	default:
		s.policies.byIndex[rec.policy].live += n
		s.sessions.live += n
	}
}

// rekey lets another key open a session; the present one opens nothing any more.
func (s *state) rekey(slot uint32, key session.KeyHash) {
	rec := s.mutSession(slot)
	s.sessions.byKey.Remove(s.hasher.Random(rec.key[:]), slot)
	rec.key = key
	s.sessions.byKey.Insert(s.hasher.Random(key[:]), slot)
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

// A session of one node (CreateSession.node_only) has an owner: the node that made it. Only there its key opens
// anything, and only there it is listed and counted. In all else it is a session like any other: limits count it, time
// ends it, and a log-out of its user ends it, whichever node is asked.

// maxNodeBytes bounds the id of a node.
const maxNodeBytes = 128

// nodes are those that own sessions. A record names one by its place here, which differs between servers.
type nodes struct {
	all    []*ownerNode
	places map[string]uint32 // by id
}

type ownerNode struct {
	id       string
	recorded int
	living   map[userListKey]int // those that nothing has revoked
}

// userListKey names one of a user's two lists of sessions.
type userListKey struct {
	user      uint32
	permanent bool
}

// validNode reports whether something can be the id of a node.
func validNode(id string) bool { return id != "" && len(id) <= maxNodeBytes && utf8.ValidString(id) }

// nodeNumber gives the place of a node, and makes one.
func (s *state) nodeNumber(id string) uint32 {
	n := &s.sessions.nodes
	if place, known := n.places[id]; known {
		return place
	}
	if n.places == nil {
		n.places = map[string]uint32{}
	}
	place := uint32(len(n.all))
	n.all, n.places[id] = append(n.all, &ownerNode{id: id, living: map[userListKey]int{}}), place
	return place
}

// ownerOf returns the id of the node that owns a session; "" = every node serves it.
func (s *state) ownerOf(r *sessionRec) string {
	if r.flags&sessionOwned == 0 {
		return ""
	}
	return s.sessions.nodes.all[s.extrasOf(r).node].id
}

// servedBy reports whether a node serves a session.
func (s *state) servedBy(node string, slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return r.flags&sessionOwned == 0 || s.ownerOf(r) == node
}

// serves finds the living session with an id, for a node that serves it; 0 = there is none.
func (s *state) serves(node string, id session.ID) uint32 {
	slot := s.findID(id)
	if slot == 0 || !s.alive(slot) || !s.servedBy(node, slot) {
		return 0
	}
	return slot
}

// passTo gives a living session to the node whose command is applied, or to all.
func (s *state) passTo(slot uint32, owned uint8) {
	rec := s.mutSession(slot)
	s.countAtNode(rec, -1, true)
	x := s.extrasOf(rec)
	rec.flags, x.node = rec.flags&^sessionOwned|owned, 0
	if owned != 0 {
		x.node = s.nodeNumber(s.origin)
	}
	s.setExtras(rec, x)
	s.countAtNode(rec, 1, true)
}

// countAtNode adds a session to its owner's figures, or with -1 takes it out.
func (s *state) countAtNode(rec *sessionRec, n int, living bool) {
	if rec.flags&sessionOwned == 0 {
		return
	}
	owner := s.sessions.nodes.all[s.extrasOf(rec).node]
	owner.recorded += n
	if !living {
		return
	}
	key := userListKey{rec.user, rec.permanent()}
	if owner.living[key] += n; owner.living[key] == 0 {
		delete(owner.living, key)
	}
}

// revokeAtNodes takes a user's permanent sessions, or all others, out of what nodes count, but for one (0 = none).
func (s *state) revokeAtNodes(user uint32, permanent bool, survivor uint32) {
	key := userListKey{user, permanent}
	for _, n := range s.sessions.nodes.all {
		delete(n.living, key)
	}
	if survivor == 0 {
		return
	}
	if r := s.sessions.recs.At(survivor); r.flags&sessionOwned != 0 {
		s.sessions.nodes.all[s.extrasOf(r).node].living[key] = 1
	}
}

// ownedByOthers counts the living sessions of a user, and with user 0 all that are recorded, which other nodes own.
func (s *state) ownedByOthers(node string, user uint32) (count int) {
	for _, n := range s.sessions.nodes.all {
		switch {
		case n.id == node:
		case user == 0:
			count += n.recorded
		default:
			count += n.living[userListKey{user, false}] + n.living[userListKey{user, true}]
		}
	}
	return count
}
