package fsm

import (
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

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
