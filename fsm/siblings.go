package fsm

import (
	"encoding/binary"
	"net/netip"

	"github.com/hydrastore/hydrastore/session"
)

// clientNetwork is what one client has of an address, in the log's form: see session.Network. Zero can be a network,
// too.
func clientNetwork(address [16]byte) [16]byte {
	return session.Network(netip.AddrFrom16(address)).As16()
}

// sameClient reports whether two addresses are one client's. An unknown address is nobody's.
func sameClient(a, b [16]byte) bool {
	return a != ([16]byte{}) && b != ([16]byte{}) && clientNetwork(a) == clientNetwork(b)
}

// The two owners of a session are its user and its client, who has all addresses of a network. Each has its sessions in
// a ring, in the order of creation, for lists, and in a tree, for limits. A user has one for its permanent sessions and
// one for the others, without the revoked ones, which markRevoked takes out all at once.

func (s *state) linkUser(slot uint32, rec *sessionRec) {
	u := s.users.links.At(rec.user)
	s.adopt(rec.user)
	if !s.revoked(s.users.recs.At(rec.user), rec) {
		root := u.root(rec.permanent())
		*root = s.sessions.tree(ofUser).append(*root, slot)
	}
	if first := u.head(rec.permanent()); *first == 0 {
		*first = slot
	} else {
		s.sessions.joinRing(*first, slot, ofUser)
	}
}

func (s *state) unlinkUser(slot uint32, rec *sessionRec) {
	u := s.users.links.At(rec.user)
	if !s.revoked(s.users.recs.At(rec.user), rec) {
		root := u.root(rec.permanent())
		*root = s.sessions.tree(ofUser).remove(*root, slot)
	}
	next := s.sessions.leaveRing(slot, ofUser)
	if first := u.head(rec.permanent()); *first == slot {
		*first = next
	}
}

func (s *state) linkAddress(slot uint32, address [16]byte) {
	if address == ([16]byte{}) {
		return
	}
	tree, root := s.sessions.tree(ofAddress), s.addressRoot(address)
	if root == 0 {
		s.sessions.byAddress.Insert(s.hashClient(address), tree.insert(0, slot))
		return
	}
	s.sessions.joinRing(tree.oldest(root), slot, ofAddress)
	s.moveRoot(address, root, tree.append(root, slot))
}

func (s *state) unlinkAddress(slot uint32, address [16]byte) {
	if address == ([16]byte{}) {
		return
	}
	if s.sessions.leaveRing(slot, ofAddress) == 0 {
		s.sessions.byAddress.Remove(s.hashClient(address), slot)
		return
	}
	root := s.addressRoot(address)
	s.moveRoot(address, root, s.sessions.tree(ofAddress).remove(root, slot))
}

func (s *state) hashClient(address [16]byte) uint64 {
	network := clientNetwork(address)
	return s.hasher.Bytes(network[:])
}

// moveRoot notes that a client's tree has another root.
func (s *state) moveRoot(address [16]byte, from, to uint32) {
	if from != to {
		s.sessions.byAddress.Replace(s.hashClient(address), from, to)
	}
}

// usedAt notes the last use of a living session and moves it in the trees of its owners.
func (s *state) usedAt(slot uint32, instant int64) {
	rec := s.mutSession(slot)
	users, addresses := s.sessions.tree(ofUser), s.sessions.tree(ofAddress)
	mine, root := s.users.links.At(rec.user).root(rec.permanent()), uint32(0)
	if rec.address != ([16]byte{}) {
		root = s.addressRoot(rec.address)
	}
	// Most owners have one session, whose place does not change.
	shared, rest := addresses.size(root) > 1, root
	among := users.size(*mine) > 1
	if among {
		*mine = users.remove(*mine, slot)
	}
	if shared {
		rest = addresses.remove(root, slot)
	}
	rec.lastUseMS = instant
	if among {
		*mine = users.insert(*mine, slot)
	}
	if shared {
		s.moveRoot(rec.address, root, addresses.insert(rest, slot))
	}
}

// kin is the place of a session among the others of one owner, in a ring and in a tree. Sessions that are their
// owner's only one have none: most are, and it would be a third of what they occupy.
type kin struct {
	prev, next uint32 // in the ring, in the order of creation
	ownerLink
}

// kinOf returns the place of a session among an owner's. One that is alone gets one.
func (ss *sessions) kinOf(slot uint32, kind int) *kin {
	at := &ss.links.At(slot).kin[kind]
	if *at == 0 {
		*at = ss.kin.Take(0)
		*ss.kin.At(*at) = kin{prev: slot, next: slot, ownerLink: ownerLink{size: 1, oldest: slot}}
	}
	return ss.kin.At(*at)
}

// next returns the session that follows in the ring of an owner's: itself when it is alone.
func (ss *sessions) next(slot uint32, kind int) uint32 {
	if at := ss.links.At(slot).kin[kind]; at != 0 {
		return ss.kin.At(at).next
	}
	return slot
}

func (ss *sessions) prev(slot uint32, kind int) uint32 {
	if at := ss.links.At(slot).kin[kind]; at != 0 {
		return ss.kin.At(at).prev
	}
	return slot
}

// joinRing puts a session at the end of a ring that begins with first.
func (ss *sessions) joinRing(first, slot uint32, kind int) {
	head, link := ss.kinOf(first, kind), ss.kinOf(slot, kind)
	link.prev, link.next = head.prev, first
	ss.kinOf(head.prev, kind).next = slot
	head.prev = slot
}

// leaveRing takes a session out of a ring and returns the one that followed, 0 when it was alone.
func (ss *sessions) leaveRing(slot uint32, kind int) (next uint32) {
	if next = ss.next(slot, kind); next == slot {
		return 0
	}
	link := ss.kinOf(slot, kind)
	ss.kinOf(link.prev, kind).next = link.next
	ss.kinOf(link.next, kind).prev = link.prev
	return next
}

// dropKin gives back the places of a session that is taken out.
func (ss *sessions) dropKin(slot uint32) {
	for _, at := range ss.links.At(slot).kin {
		if at != 0 {
			*ss.kin.At(at) = kin{}
			ss.kin.Release(at)
		}
	}
}

// The trees of an owner: a user's sessions, and an address's.
const (
	ofUser = iota
	ofAddress
	ownerKinds
)

// ownerLink is a session's place in the tree of one owner.
type ownerLink struct {
	left, right uint32
	size        uint32 // of the subtree
	oldest      uint32 // the subtree's session of the lowest sequence number
}

// ownerTree holds sessions of one owner in the order (policy, class, last use, sequence number), so that those
// under one policy which are permanent, and those which are not, are ranges whose size, longest unused and oldest
// session are found in O(log n). It is a treap whose priorities are bits of the sessions' random ids: its shape is a
// function of what it holds. A tree is known by its root's slot, 0 when it is empty.
type ownerTree struct {
	sessions *sessions
	kind     int
}

// link returns a session's place for writing.
func (t ownerTree) link(slot uint32) *ownerLink { return &t.sessions.kinOf(slot, t.kind).ownerLink }

// look returns a copy of a session's place. One that is alone has no other than this.
func (t ownerTree) look(slot uint32) ownerLink {
	if at := t.sessions.links.At(slot).kin[t.kind]; at != 0 {
		return t.sessions.kin.At(at).ownerLink
	}
	return ownerLink{size: 1, oldest: slot}
}

func (t ownerTree) size(root uint32) uint32 {
	if root == 0 {
		return 0
	}
	return t.look(root).size
}

func (t ownerTree) less(a, b uint32) bool {
	x, y := t.sessions.recs.At(a), t.sessions.recs.At(b)
	switch {
	case x.policy != y.policy:
		return x.policy < y.policy
	case x.class() != y.class():
		return x.class() < y.class()
	case x.lastUseMS != y.lastUseMS:
		return x.lastUseMS < y.lastUseMS
	}
	return x.seq < y.seq
}

// above tells whether a stands nearer to the root than b.
func (t ownerTree) above(a, b uint32) bool {
	x, y := t.sessions.recs.At(a), t.sessions.recs.At(b)
	p, q := binary.LittleEndian.Uint32(x.id[8:]), binary.LittleEndian.Uint32(y.id[8:])
	if p != q {
		return p > q
	}
	return x.seq < y.seq
}

// older returns the session of the lower sequence number; 0 is none.
func (t ownerTree) older(a, b uint32) uint32 {
	if a == 0 || b != 0 && t.sessions.recs.At(b).seq < t.sessions.recs.At(a).seq {
		return b
	}
	return a
}

func (t ownerTree) oldest(root uint32) uint32 {
	if root == 0 {
		return 0
	}
	return t.look(root).oldest
}

// summarize computes what a node knows of its subtree.
func (t ownerTree) summarize(n uint32) uint32 {
	k := t.link(n)
	k.size = 1 + t.size(k.left) + t.size(k.right)
	k.oldest = t.older(n, t.older(t.oldest(k.left), t.oldest(k.right)))
	return n
}

// insert adds a session that is not there and returns the new root.
func (t ownerTree) insert(root, slot uint32) uint32 {
	if root == 0 && t.sessions.links.At(slot).kin[t.kind] == 0 {
		return slot // alone
	}
	if root == 0 || t.above(slot, root) {
		k := t.link(slot)
		k.left, k.right = t.split(root, slot)
		return t.summarize(slot)
	}
	if k := t.link(root); t.less(slot, root) {
		k.left = t.insert(k.left, slot)
	} else {
		k.right = t.insert(k.right, slot)
	}
	return t.summarize(root)
}

// append adds the session that was created last. It is the way of every log-in, so it reads nothing beside its path:
// each subtree grows by one, and its oldest session stays the oldest.
func (t ownerTree) append(root, slot uint32) uint32 {
	if root == 0 || t.above(slot, root) {
		return t.insert(root, slot)
	}
	k := t.link(root)
	if t.less(slot, root) {
		k.left = t.append(k.left, slot)
	} else {
		k.right = t.append(k.right, slot)
	}
	k.size++
	return root
}

// split divides a tree into what stands before the session at and what stands after it.
func (t ownerTree) split(root, at uint32) (before, after uint32) {
	if root == 0 {
		return 0, 0
	}
	k := t.link(root)
	if t.less(root, at) {
		k.right, after = t.split(k.right, at)
		return t.summarize(root), after
	}
	before, k.left = t.split(k.left, at)
	return before, t.summarize(root)
}

// remove takes out a session that is there and returns the new root.
func (t ownerTree) remove(root, slot uint32) uint32 {
	if root == slot {
		k := t.look(root)
		return t.merge(k.left, k.right)
	}
	if k := t.link(root); t.less(slot, root) {
		k.left = t.remove(k.left, slot)
	} else {
		k.right = t.remove(k.right, slot)
	}
	return t.summarize(root)
}

// merge joins two trees, all of a before all of b.
func (t ownerTree) merge(a, b uint32) uint32 {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	case t.above(a, b):
		k := t.link(a)
		k.right = t.merge(k.right, b)
		return t.summarize(a)
	}
	k := t.link(b)
	k.left = t.merge(a, k.left)
	return t.summarize(b)
}

// ownerRange is what a tree knows of its sessions under one policy.
type ownerRange struct {
	count uint32
	idle  uint32 // the one unused for longest; 0 = there are none
	first uint32 // the one created first
}

// indexKey are the sessions under one policy that are permanent, or those that are not. In a tree they are a range, the
// permanent ones of a policy behind its others, and behind these those of programs, which no limit counts.
type indexKey uint

// The classes of sessions that trees keep apart: the first two are listNumber's.
const (
	classOfPrograms = 2
	classes         = 3
)

func (r *sessionRec) class() int {
	if r.ofProgram() {
		return classOfPrograms
	}
	return listNumber(r.permanent())
}

func indexKeyOf(policy uint8, permanent bool) indexKey {
	return indexKey(classes*uint(policy) + uint(listNumber(permanent)))
}

func (t ownerTree) place(n uint32) indexKey {
	r := t.sessions.recs.At(n)
	return indexKey(classes*uint(r.policy) + uint(r.class()))
}

// under returns the range of some indexKey.
func (t ownerTree) under(root uint32, of indexKey) (r ownerRange) {
	at := t.place
	for root != 0 && at(root) != of {
		if at(root) < of {
			root = t.look(root).right
		} else {
			root = t.look(root).left
		}
	}
	if root == 0 {
		return r
	}
	r = ownerRange{count: 1, idle: root, first: root}
	take := func(n, subtree uint32) {
		r.count += 1 + t.size(subtree)
		r.first = t.older(r.first, t.older(n, t.oldest(subtree)))
	}
	for n := t.look(root).left; n != 0; {
		k := t.look(n)
		if at(n) != of {
			n = k.right
			continue
		}
		take(n, k.right)
		r.idle, n = n, k.left
	}
	for n := t.look(root).right; n != 0; {
		k := t.look(n)
		if at(n) != of {
			n = k.left
			continue
		}
		take(n, k.left)
		n = k.right
	}
	return r
}

// each visits the sessions of that range in order, until visit returns false; then it returns false too.
func (t ownerTree) each(root uint32, of indexKey, visit func(slot uint32) bool) bool {
	if root == 0 {
		return true
	}
	k, at := t.look(root), t.place(root)
	if at >= of && !t.each(k.left, of, visit) {
		return false
	}
	if at == of && !visit(root) {
		return false
	}
	return at > of || t.each(k.right, of, visit)
}
