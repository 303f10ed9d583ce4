package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// A node-local session (CreateSession.node_only) is owned by the node that created it. Only that node accepts its key,
// lists it and includes it in statistics. Otherwise it is a normal session: limits count it, it expires, and revoking
// its user's sessions at any node revokes it.

// ownerNodeTable lists the nodes that own sessions. Records refer to them by index, which differs between servers.
type ownerNodeTable struct {
	all     []*ownerNode
	indexes map[string]uint32 // by id
}

type ownerNode struct {
	id     string
	stored int
	active mem.Map[userSessionListKey, int] // sessions that are not revoked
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
	n.all, n.indexes[id] = append(n.all, &ownerNode{id: id}), index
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
	x.node = 0
	if owned != 0 {
		x.node = ss.ensureOwnerNodeIndex(ss.env.Origin)
	}
	ss.setFlagsAndOptionalFields(rec, rec.flags&^sessionNodeLocal|owned, x)
	ss.adjustNodeCounts(rec, 1, true)
}

// adjustNodeCounts adds n (1 or -1) to the counts of the node that owns a session.
func (ss *sessionTable) adjustNodeCounts(rec *sessionRec, delta int, active bool) {
	if rec.flags&sessionNodeLocal == 0 {
		return
	}
	owner := ss.nodes.all[ss.optionalFieldsOf(rec).node]
	owner.stored += delta
	if !active {
		return
	}
	key := userSessionListKey{rec.user, rec.isPermanent()}
	owner.active.Put(key, owner.active.Get(key)+delta)
	if owner.active.Get(key) == 0 {
		owner.active.Delete(key)
	}
}

// subtractUserFromNodeCounts removes a user's permanent or non-permanent sessions from the per-node counts, except
// survivor (0 = none).
func (ss *sessionTable) subtractUserFromNodeCounts(user userSlot, permanent bool, survivor sessionSlot) {
	key := userSessionListKey{user, permanent}
	for _, n := range ss.nodes.all {
		n.active.Delete(key)
	}
	if survivor == 0 {
		return
	}
	if r := ss.at(survivor); r.flags&sessionNodeLocal != 0 {
		ss.nodes.all[ss.optionalFieldsOf(r).node].active.Put(key, 1)
	}
}

// countOnOtherNodes counts a user's active sessions that other nodes own. For user 0 it counts all their stored
// sessions.
func (ss *sessionTable) countOnOtherNodes(node string, user userSlot) (count int) {
	for _, n := range ss.nodes.all {
		switch {
		case n.id == node:
		case user == 0:
			count += n.stored
		default:
			count += n.active.Get(userSessionListKey{user, false}) + n.active.Get(userSessionListKey{user, true})
		}
	}
	return count
}
