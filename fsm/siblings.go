package fsm

import (
	"encoding/binary"
	"net/netip"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// clientNetwork applies clientnet.Network to an address in 16-byte form. The result can be all zeros even for a
// known address.
func clientNetwork(address [16]byte) [16]byte {
	return clientnet.Network(netip.AddrFrom16(address)).As16()
}

// sameClientNetwork reports whether two addresses are in the same client network. An unknown address matches none.
func sameClientNetwork(a, b [16]byte) bool {
	return a != ([16]byte{}) && b != ([16]byte{}) && clientNetwork(a) == clientNetwork(b)
}

// A session has two owners: its user and its client network. Each owner keeps its sessions in a ring in creation order,
// for listing, and in a tree, for limits. A user has separate ones for permanent and other sessions. A user's trees
// exclude revoked sessions, which markRevoked removes all at once.

func (s *state) addToUserIndex(slot sessionSlot, rec *sessionRec) {
	u := s.users.links.At(rec.user)
	s.users.removeFromOrphans(rec.user)
	if !s.users.isBulkRevoked(s.users.at(rec.user), rec) {
		root := u.treeRoot(rec.isPermanent())
		*root = s.sessions.sessionTreapForIndex(ofUser).append(*root, slot)
	}
	if first := u.circularListHead(rec.isPermanent()); *first == 0 {
		*first = slot
	} else {
		s.sessions.appendToCircularList(*first, slot, ofUser)
	}
}

func (s *state) removeFromUserIndex(slot sessionSlot, rec *sessionRec) {
	u := s.users.links.At(rec.user)
	if !s.users.isBulkRevoked(s.users.at(rec.user), rec) {
		root := u.treeRoot(rec.isPermanent())
		*root = s.sessions.sessionTreapForIndex(ofUser).remove(*root, slot)
	}
	next := s.sessions.removeFromCircularList(slot, ofUser)
	if first := u.circularListHead(rec.isPermanent()); *first == slot {
		*first = next
	}
}

func (ss *sessionTable) addToAddressIndex(slot sessionSlot, address [16]byte) {
	if address == ([16]byte{}) {
		return
	}
	tree, root := ss.sessionTreapForIndex(ofAddress), ss.addressTreeRoot(address)
	if root == 0 {
		ss.byAddress.Insert(ss.hashClientNetwork(address), tree.insert(0, slot))
		return
	}
	ss.appendToCircularList(tree.oldest(root), slot, ofAddress)
	ss.setAddressTreeRoot(address, root, tree.append(root, slot))
}

func (ss *sessionTable) removeFromAddressIndex(slot sessionSlot, address [16]byte) {
	if address == ([16]byte{}) {
		return
	}
	if ss.removeFromCircularList(slot, ofAddress) == 0 {
		ss.byAddress.Remove(ss.hashClientNetwork(address), slot)
		return
	}
	root := ss.addressTreeRoot(address)
	ss.setAddressTreeRoot(address, root, ss.sessionTreapForIndex(ofAddress).remove(root, slot))
}

func (ss *sessionTable) hashClientNetwork(address [16]byte) uint64 {
	network := clientNetwork(address)
	return ss.env.Hasher.HashUntrusted(network[:])
}

// setAddressTreeRoot records the new root of a client's tree.
func (ss *sessionTable) setAddressTreeRoot(address [16]byte, from, to sessionSlot) {
	if from != to {
		ss.byAddress.Replace(ss.hashClientNetwork(address), from, to)
	}
}

// setLastUse sets the last use of an active session and repositions it in the session trees of its user and its client
// network.
func (s *state) setLastUse(slot sessionSlot, timestamp int64) {
	rec := s.sessions.mutable(slot)
	users, addresses := s.sessions.sessionTreapForIndex(ofUser), s.sessions.sessionTreapForIndex(ofAddress)
	userRoot, root := s.users.links.At(rec.user).treeRoot(rec.isPermanent()), sessionSlot(0)
	if rec.address != ([16]byte{}) {
		root = s.sessions.addressTreeRoot(rec.address)
	}
	// Most users and addresses have only one session, whose tree needs no reordering.
	shared, rest := addresses.size(root) > 1, root
	userHasOthers := users.size(*userRoot) > 1
	if userHasOthers {
		*userRoot = users.remove(*userRoot, slot)
	}
	if shared {
		rest = addresses.remove(root, slot)
	}
	sessionKeys{s}.used(slot, timestamp)
	rec.lastUseMS = timestamp
	if userHasOthers {
		*userRoot = users.insert(*userRoot, slot)
	}
	if shared {
		s.sessions.setAddressTreeRoot(rec.address, root, addresses.insert(rest, slot))
	}
}

// sessionIndexNode links a session into the circular list and the tree of one owner (a user or client network). An
// owner's only session has no node: that is the common case, and the nodes would take a third of the session's memory.
type sessionIndexNode struct {
	prev, next sessionSlot // in the ring, in the order of creation
	sessionTreapNode
}

// ensureSessionIndexNode returns the node that links a session to the others of its user or client network, as selected
// by kind. It allocates the node if needed.
func (ss *sessionTable) ensureSessionIndexNode(slot sessionSlot, kind int) *sessionIndexNode {
	at := &ss.links.At(slot).siblings[kind]
	if *at == 0 {
		*at = ss.siblings.Alloc(0)
		*ss.siblings.At(*at) = sessionIndexNode{
			prev: slot, next: slot, sessionTreapNode: sessionTreapNode{size: 1, oldest: slot},
		}
	}
	return ss.siblings.At(*at)
}

// nextInCircularList returns the next session in the circular list of the same user or client network, or slot itself
// if it is the only one.
func (ss *sessionTable) nextInCircularList(slot sessionSlot, kind int) sessionSlot {
	if at := ss.links.At(slot).siblings[kind]; at != 0 {
		return ss.siblings.At(at).next
	}
	return slot
}

func (ss *sessionTable) prevInCircularList(slot sessionSlot, kind int) sessionSlot {
	if at := ss.links.At(slot).siblings[kind]; at != 0 {
		return ss.siblings.At(at).prev
	}
	return slot
}

// appendToCircularList appends a session to the ring that starts at first.
func (ss *sessionTable) appendToCircularList(first, slot sessionSlot, kind int) {
	head, link := ss.ensureSessionIndexNode(first, kind), ss.ensureSessionIndexNode(slot, kind)
	link.prev, link.next = head.prev, first
	ss.ensureSessionIndexNode(head.prev, kind).next = slot
	head.prev = slot
}

// removeFromCircularList removes a session from a ring and returns its successor, or 0 if it had no siblings.
func (ss *sessionTable) removeFromCircularList(slot sessionSlot, kind int) (next sessionSlot) {
	next = ss.nextInCircularList(slot, kind)
	if next == slot {
		return 0
	}
	link := ss.ensureSessionIndexNode(slot, kind)
	ss.ensureSessionIndexNode(link.prev, kind).next = link.next
	ss.ensureSessionIndexNode(link.next, kind).prev = link.prev
	return next
}

// freeSessionIndexNodes frees the links of a session that is being removed.
func (ss *sessionTable) freeSessionIndexNodes(slot sessionSlot) {
	for _, at := range ss.links.At(slot).siblings {
		if at != 0 {
			*ss.siblings.At(at) = sessionIndexNode{}
			ss.siblings.Release(at)
		}
	}
}

// The kinds of owner: a user and a client address.
const (
	ofUser = iota
	ofAddress
	ownerKinds
)

// sessionTreapNode is a session's node in the session tree of one user or client network.
type sessionTreapNode struct {
	left, right sessionSlot
	size        uint32      // of the subtree
	oldest      sessionSlot // the session with the lowest sequence number in the subtree
}

// sessionTreap holds one owner's sessions ordered by (policy, class, last use, sequence number). The sessions of one
// policy and class form a range whose size, least recently used session and oldest session are found in O(log n). It is
// a treap with priorities taken from the random session ids, so its shape depends only on its content. A tree is
// identified by its root's slot; 0 = empty.
type sessionTreap struct {
	sessions *sessionTable
	kind     int
}

// mutableNode returns a session's tree node for writing.
func (t sessionTreap) mutableNode(slot sessionSlot) *sessionTreapNode {
	return &t.sessions.ensureSessionIndexNode(slot, t.kind).sessionTreapNode
}

// nodeCopy returns a copy of a session's tree node, without allocating one for a session that has no siblings.
func (t sessionTreap) nodeCopy(slot sessionSlot) sessionTreapNode {
	if at := t.sessions.links.At(slot).siblings[t.kind]; at != 0 {
		return t.sessions.siblings.At(at).sessionTreapNode
	}
	return sessionTreapNode{size: 1, oldest: slot}
}

func (t sessionTreap) size(root sessionSlot) uint32 {
	if root == 0 {
		return 0
	}
	return t.nodeCopy(root).size
}

func (t sessionTreap) less(a, b sessionSlot) bool {
	x, y := t.sessions.at(a), t.sessions.at(b)
	switch {
	case x.policy != y.policy:
		return x.policy < y.policy
	case x.treapSortClass() != y.treapSortClass():
		return x.treapSortClass() < y.treapSortClass()
	case x.lastUseMS != y.lastUseMS:
		return x.lastUseMS < y.lastUseMS
	}
	return x.seq < y.seq
}

// hasHigherPriority reports whether a has a higher treap priority than b.
func (t sessionTreap) hasHigherPriority(a, b sessionSlot) bool {
	x, y := t.sessions.at(a), t.sessions.at(b)
	p, q := binary.LittleEndian.Uint32(x.id[8:]), binary.LittleEndian.Uint32(y.id[8:])
	if p != q {
		return p > q
	}
	return x.seq < y.seq
}

func (t sessionTreap) oldest(root sessionSlot) sessionSlot {
	if root == 0 {
		return 0
	}
	return t.nodeCopy(root).oldest
}

// updateAggregates recomputes the subtree aggregates of node n.
func (t sessionTreap) updateAggregates(n sessionSlot) sessionSlot {
	k := t.mutableNode(n)
	k.size = 1 + t.size(k.left) + t.size(k.right)
	k.oldest = t.sessions.older(n, t.sessions.older(t.oldest(k.left), t.oldest(k.right)))
	return n
}

// insert adds a session that is not in the tree and returns the new root.
func (t sessionTreap) insert(root, slot sessionSlot) sessionSlot {
	if root == 0 && t.sessions.links.At(slot).siblings[t.kind] == 0 {
		return slot // no siblings
	}
	if root == 0 || t.hasHigherPriority(slot, root) {
		k := t.mutableNode(slot)
		k.left, k.right = t.split(root, slot)
		return t.updateAggregates(slot)
	}
	k := t.mutableNode(root)
	if t.less(slot, root) {
		k.left = t.insert(k.left, slot)
	} else {
		k.right = t.insert(k.right, slot)
	}
	return t.updateAggregates(root)
}

// append inserts the newest session into the tree. It runs for every login, so it avoids recomputing aggregates from
// child nodes: each subtree on the path just grows by one and keeps its oldest session.
func (t sessionTreap) append(root, slot sessionSlot) sessionSlot {
	if root == 0 || t.hasHigherPriority(slot, root) {
		return t.insert(root, slot)
	}
	k := t.mutableNode(root)
	if t.less(slot, root) {
		k.left = t.append(k.left, slot)
	} else {
		k.right = t.append(k.right, slot)
	}
	k.size++
	return root
}

// split divides a tree into the sessions ordered before and after at.
func (t sessionTreap) split(root, at sessionSlot) (before, after sessionSlot) {
	if root == 0 {
		return 0, 0
	}
	k := t.mutableNode(root)
	if t.less(root, at) {
		k.right, after = t.split(k.right, at)
		return t.updateAggregates(root), after
	}
	before, k.left = t.split(k.left, at)
	return before, t.updateAggregates(root)
}

// remove deletes a session that is in the tree and returns the new root.
func (t sessionTreap) remove(root, slot sessionSlot) sessionSlot {
	if root == slot {
		k := t.nodeCopy(root)
		return t.merge(k.left, k.right)
	}
	k := t.mutableNode(root)
	if t.less(slot, root) {
		k.left = t.remove(k.left, slot)
	} else {
		k.right = t.remove(k.right, slot)
	}
	return t.updateAggregates(root)
}

// merge joins two trees, all of a before all of b.
func (t sessionTreap) merge(a, b sessionSlot) sessionSlot {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	case t.hasHigherPriority(a, b):
		k := t.mutableNode(a)
		k.right = t.merge(k.right, b)
		return t.updateAggregates(a)
	}
	k := t.mutableNode(b)
	k.left = t.merge(a, k.left)
	return t.updateAggregates(b)
}

// sessionRangeSummary summarizes a user's or client network's sessions of one policy and class (normal, permanent or
// delegated).
type sessionRangeSummary struct {
	count uint32
	idle  sessionSlot // least recently used; 0 = the range is empty
	first sessionSlot // oldest
}

// policyRangeKey identifies a range of a tree: one policy and class. Within a policy, normal sessions come first, then
// permanent ones, then delegated ones, which no limit counts.
type policyRangeKey uint

// The session classes in a tree. Classes 0 and 1 are the values of listIndexForPermanence.
const (
	classDelegated = 2
	classes        = 3
)

func (r *sessionRec) treapSortClass() int {
	if r.isDelegated() {
		return classDelegated
	}
	return listIndexForPermanence(r.isPermanent())
}

func newPolicyRangeKey(policy uint8, permanent bool) policyRangeKey {
	return policyRangeKey(classes*uint(policy) + uint(listIndexForPermanence(permanent)))
}

func (t sessionTreap) rangeKey(n sessionSlot) policyRangeKey {
	r := t.sessions.at(n)
	return policyRangeKey(classes*uint(r.policy) + uint(r.treapSortClass()))
}

// rangeSummary summarizes the tree's sessions of the policy and session class that key identifies.
func (t sessionTreap) rangeSummary(root sessionSlot, key policyRangeKey) (r sessionRangeSummary) {
	at := t.rangeKey
	for root != 0 && at(root) != key {
		if at(root) < key {
			root = t.nodeCopy(root).right
		} else {
			root = t.nodeCopy(root).left
		}
	}
	if root == 0 {
		return r
	}
	r = sessionRangeSummary{count: 1, idle: root, first: root}
	take := func(n, subtree sessionSlot) {
		r.count += 1 + t.size(subtree)
		r.first = t.sessions.older(r.first, t.sessions.older(n, t.oldest(subtree)))
	}
	for n := t.nodeCopy(root).left; n != 0; {
		k := t.nodeCopy(n)
		if at(n) != key {
			n = k.right
			continue
		}
		take(n, k.right)
		r.idle, n = n, k.left
	}
	for n := t.nodeCopy(root).right; n != 0; {
		k := t.nodeCopy(n)
		if at(n) != key {
			n = k.left
			continue
		}
		take(n, k.left)
		n = k.right
	}
	return r
}

// walkRange visits the sessions of a range in order. It stops and returns false when visit does.
func (t sessionTreap) walkRange(root sessionSlot, key policyRangeKey, visit func(slot sessionSlot) bool) bool {
	if root == 0 {
		return true
	}
	k, at := t.nodeCopy(root), t.rangeKey(root)
	if at >= key && !t.walkRange(k.left, key, visit) {
		return false
	}
	if at == key && !visit(root) {
		return false
	}
	return at > key || t.walkRange(k.right, key, visit)
}
