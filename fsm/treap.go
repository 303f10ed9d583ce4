package fsm

import "github.com/hydrastore/hydrastore/internal/contract"

// treapNode is a session's node in the treap of one user or client network.
type treapNode struct {
	left, right sessionSlot
	size        uint32      // of the subtree
	oldest      sessionSlot // the session with the lowest sequence number in the subtree
	// oldestNative is oldest among the sessions that belong to no application; 0 = none.
	oldestNative sessionSlot
}

// sessionTreap holds one owner's sessions ordered by (policy, class, last use, sequence number). The sessions of one
// policy and class form a range whose size, least recently used session and oldest session are found in O(log n). It is
// identified by its root's slot; 0 = empty.
//
// Clients know the session ids and choose the order of use, so the priorities are hashes with this node's secret seed.
// The shape thus differs between replicas, and no result may depend on it.
type sessionTreap struct {
	sessions *sessionTable
	kind     ownerKind
}

// mutableNode returns a session's treap node for writing.
func (t sessionTreap) mutableNode(slot sessionSlot) *treapNode {
	return &t.sessions.ensureSiblingLinks(slot, t.kind).treapNode
}

// nodeCopy returns a copy of a session's treap node, without allocating one for a session that has no siblings.
func (t sessionTreap) nodeCopy(slot sessionSlot) treapNode {
	if at := t.sessions.links.At(slot).siblings[t.kind]; at != 0 {
		return t.sessions.siblings.At(at).treapNode
	}
	return t.sessions.newTreapLeaf(slot)
}

func (ss *sessionTable) newTreapLeaf(slot sessionSlot) treapNode {
	return treapNode{size: 1, oldest: slot, oldestNative: ss.ifNative(slot)}
}

// ifNative returns slot, or 0 if the session belongs to an application.
func (ss *sessionTable) ifNative(slot sessionSlot) sessionSlot {
	if ss.at(slot).belongsToApplication() {
		return 0
	}
	return slot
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
	p, q := t.priority(x), t.priority(y)
	if p != q {
		return p > q
	}
	return x.seq < y.seq
}

func (t sessionTreap) priority(r *sessionRec) uint64 {
	return t.sessions.env.Hasher.HashUntrusted(r.id[8:])
}

func (t sessionTreap) oldest(root sessionSlot) sessionSlot {
	if root == 0 {
		return 0
	}
	return t.nodeCopy(root).oldest
}

func (t sessionTreap) oldestNative(root sessionSlot) sessionSlot {
	if root == 0 {
		return 0
	}
	return t.nodeCopy(root).oldestNative
}

// policyInterval selects the policies with the indexes first to last.
type policyInterval struct{ first, last uint8 }

var allPolicies = policyInterval{last: contract.MaxPolicies - 1}

func onlyPolicy(index uint8) policyInterval { return policyInterval{first: index, last: index} }

func (i policyInterval) contains(index uint8) bool { return i.first <= index && index <= i.last }

// narrow returns the smallest subtree that has all sessions of the policies. Its root is one of them, or 0.
func (t sessionTreap) narrow(root sessionSlot, policies policyInterval) sessionSlot {
	for root != 0 && !policies.contains(t.sessions.at(root).policy) {
		if t.sessions.at(root).policy < policies.first {
			root = t.nodeCopy(root).right
		} else {
			root = t.nodeCopy(root).left
		}
	}
	return root
}

// oldestNativeAfter returns the oldest session of the policies that belongs to no application and has a sequence number
// above seq, or 0. It takes O(log n) for each such session that is older.
func (t sessionTreap) oldestNativeAfter(root sessionSlot, policies policyInterval, seq uint64) sessionSlot {
	root = t.narrow(root, policies)
	found := t.oldestNative(root)
	if found == 0 {
		return 0
	}
	if r := t.sessions.at(found); r.seq > seq && policies.contains(r.policy) {
		return found
	}
	k := t.nodeCopy(root)
	found = t.sessions.older(t.oldestNativeAfter(k.left, policies, seq), t.oldestNativeAfter(k.right, policies, seq))
	if t.sessions.at(root).seq > seq {
		found = t.sessions.older(found, t.sessions.ifNative(root))
	}
	return found
}

// contains reports whether a session satisfies f.
func (t sessionTreap) contains(root sessionSlot, f func(sessionSlot) bool) bool {
	if root == 0 {
		return false
	}
	k := t.nodeCopy(root)
	return f(root) || t.contains(k.left, f) || t.contains(k.right, f)
}

// containsNative reports whether a session that belongs to no application satisfies f. It takes O(log n) for each such
// session, however many others there are.
func (t sessionTreap) containsNative(root sessionSlot, f func(sessionSlot) bool) bool {
	if t.oldestNative(root) == 0 {
		return false
	}
	if t.sessions.ifNative(root) != 0 && f(root) {
		return true
	}
	k := t.nodeCopy(root)
	return t.containsNative(k.left, f) || t.containsNative(k.right, f)
}

// updateAggregates recomputes the subtree aggregates of node n.
func (t sessionTreap) updateAggregates(n sessionSlot) sessionSlot {
	k := t.mutableNode(n)
	k.size = 1 + t.size(k.left) + t.size(k.right)
	k.oldest = t.sessions.older(n, t.sessions.older(t.oldest(k.left), t.oldest(k.right)))
	below := t.sessions.older(t.oldestNative(k.left), t.oldestNative(k.right))
	k.oldestNative = t.sessions.older(t.sessions.ifNative(n), below)
	return n
}

// insert adds a session that is not in the treap and returns the new root.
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

// append inserts the newest session into the treap. It runs for every login, so it avoids recomputing aggregates from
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
	if k.oldestNative == 0 {
		k.oldestNative = t.sessions.ifNative(slot)
	}
	return root
}

// split divides a treap into the sessions ordered before and after at.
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

// remove deletes a session that is in the treap and returns the new root.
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

// merge joins two treaps, all of a before all of b.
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

func (t sessionTreap) rangeKey(n sessionSlot) policyRangeKey {
	r := t.sessions.at(n)
	return policyRangeKey(classes*uint(r.policy) + uint(r.treapSortClass()))
}

// rangeSummary summarizes the treap's sessions of the policy and session class that key identifies.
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

// treap returns the accessor for the per-user or the per-address treaps, as selected by kind.
func (ss *sessionTable) treap(kind ownerKind) sessionTreap {
	return sessionTreap{sessions: ss, kind: kind}
}

// sessionRangeSummary summarizes a user's or client network's sessions of one policy and class (normal, permanent or
// delegated).
type sessionRangeSummary struct {
	count uint32
	idle  sessionSlot // least recently used; 0 = the range is empty
	first sessionSlot // oldest
}

// policyRangeKey identifies a range of a treap: one policy and class. Within a policy, normal sessions come first, then
// permanent ones, then delegated ones, which no limit counts.
type policyRangeKey uint

// The session classes in a treap. Classes 0 and 1 are the values of permanenceIndex.
const (
	classDelegated = 2
	classes        = 3
)

func (r *sessionRec) treapSortClass() int {
	if r.isDelegated() {
		return classDelegated
	}
	return permanenceIndex(r.isPermanent())
}

func newPolicyRangeKey(policy uint8, permanent bool) policyRangeKey {
	return policyRangeKey(classes*uint(policy) + uint(permanenceIndex(permanent)))
}
