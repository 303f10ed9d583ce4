package fsm

// A session has two owners: its user and its client network. Each owner keeps its sessions in a ring in creation order,
// for listing, and in a treap, for limits. A user has separate ones for permanent and other sessions. A user's treaps
// exclude revoked sessions, which markUserSessionsRevoked removes all at once.

func (s *state) addToUserIndex(slot sessionSlot, rec *sessionRec) {
	u := s.users.links.At(rec.user)
	s.users.removeFromOrphans(rec.user)
	if !s.users.isBulkRevoked(s.users.at(rec.user), rec) {
		root := u.treapRoot(rec.isPermanent())
		*root = s.sessions.treap(ofUser).append(*root, slot)
	}
	if first := u.ringHead(rec.isPermanent()); *first == 0 {
		*first = slot
	} else {
		s.sessions.appendToRing(*first, slot, ofUser)
	}
}

func (s *state) removeFromUserIndex(slot sessionSlot, rec *sessionRec) {
	u := s.users.links.At(rec.user)
	if !s.users.isBulkRevoked(s.users.at(rec.user), rec) {
		root := u.treapRoot(rec.isPermanent())
		*root = s.sessions.treap(ofUser).remove(*root, slot)
	}
	next := s.sessions.removeFromRing(slot, ofUser)
	if first := u.ringHead(rec.isPermanent()); *first == slot {
		*first = next
	}
}

// nextOfUser returns the user's next session in the order of creation, or 0. From an application's session, or one
// outside policies, it goes to the next native one within them, because other callers decide how many lie between.
func (s *state) nextOfUser(slot sessionSlot, policies policyInterval) sessionSlot {
	r := s.sessions.at(slot)
	user := s.users.links.At(r.user)
	if r.belongsToApplication() || !policies.contains(r.policy) {
		revocation := s.users.revocationsOf(s.users.at(r.user)).forSessionList(r.isPermanent())
		if r.seq >= revocation.notBefore { // so the later ones are in the treap
			return s.sessions.treap(ofUser).oldestNativeAfter(*user.treapRoot(r.isPermanent()), policies, r.seq)
		}
	}
	if next := s.sessions.nextInRing(slot, ofUser); next != *user.ringHead(r.isPermanent()) {
		return next
	}
	return 0
}

func (ss *sessionTable) addToAddressIndex(slot sessionSlot, address [16]byte) {
	if address == ([16]byte{}) {
		return
	}
	treap, root := ss.treap(ofAddress), ss.addressTreapRoot(address)
	if root == 0 {
		ss.byAddress.Insert(ss.hashClientNetwork(address), treap.insert(0, slot))
		return
	}
	ss.appendToRing(treap.oldest(root), slot, ofAddress)
	ss.setAddressTreapRoot(address, root, treap.append(root, slot))
}

func (ss *sessionTable) removeFromAddressIndex(slot sessionSlot, address [16]byte) {
	if address == ([16]byte{}) {
		return
	}
	if ss.removeFromRing(slot, ofAddress) == 0 {
		ss.byAddress.Remove(ss.hashClientNetwork(address), slot)
		return
	}
	root := ss.addressTreapRoot(address)
	ss.setAddressTreapRoot(address, root, ss.treap(ofAddress).remove(root, slot))
}

func (ss *sessionTable) hashClientNetwork(address [16]byte) uint64 {
	network := clientNetwork(address)
	return ss.env.Hasher.HashUntrusted(network[:])
}

// setAddressTreapRoot records the new root of a client's treap.
func (ss *sessionTable) setAddressTreapRoot(address [16]byte, from, to sessionSlot) {
	if from != to {
		ss.byAddress.Replace(ss.hashClientNetwork(address), from, to)
	}
}

// siblingLinks links a session into the ring and the treap of one owner (a user or client network). An owner's only
// session has no node: that is the common case, and the nodes would take a third of the session's memory.
type siblingLinks struct {
	prev, next sessionSlot // in the ring, in the order of creation
	treapNode
}

// ensureSiblingLinks returns the node that links a session to the others of its user or client network, as selected by
// kind. It allocates the node if needed.
func (ss *sessionTable) ensureSiblingLinks(slot sessionSlot, kind ownerKind) *siblingLinks {
	at := &ss.links.At(slot).siblings[kind]
	if *at == 0 {
		*at = ss.siblings.Alloc(0)
		*ss.siblings.At(*at) = siblingLinks{prev: slot, next: slot, treapNode: ss.newTreapLeaf(slot)}
	}
	return ss.siblings.At(*at)
}

// nextInRing returns the next session in the ring of the same user or client network, or slot itself if it is the only
// one.
func (ss *sessionTable) nextInRing(slot sessionSlot, kind ownerKind) sessionSlot {
	if at := ss.links.At(slot).siblings[kind]; at != 0 {
		return ss.siblings.At(at).next
	}
	return slot
}

func (ss *sessionTable) prevInRing(slot sessionSlot, kind ownerKind) sessionSlot {
	if at := ss.links.At(slot).siblings[kind]; at != 0 {
		return ss.siblings.At(at).prev
	}
	return slot
}

// appendToRing appends a session to the ring that starts at first.
func (ss *sessionTable) appendToRing(first, slot sessionSlot, kind ownerKind) {
	head, link := ss.ensureSiblingLinks(first, kind), ss.ensureSiblingLinks(slot, kind)
	link.prev, link.next = head.prev, first
	ss.ensureSiblingLinks(head.prev, kind).next = slot
	head.prev = slot
}

// removeFromRing removes a session from a ring and returns its successor, or 0 if it had no siblings.
func (ss *sessionTable) removeFromRing(slot sessionSlot, kind ownerKind) (next sessionSlot) {
	next = ss.nextInRing(slot, kind)
	if next == slot {
		return 0
	}
	link := ss.ensureSiblingLinks(slot, kind)
	ss.ensureSiblingLinks(link.prev, kind).next = link.next
	ss.ensureSiblingLinks(link.next, kind).prev = link.prev
	return next
}

// freeSiblingLinks frees the links of a session that is being removed.
func (ss *sessionTable) freeSiblingLinks(slot sessionSlot) {
	for _, at := range ss.links.At(slot).siblings {
		if at != 0 {
			*ss.siblings.At(at) = siblingLinks{}
			ss.siblings.Release(at)
		}
	}
}

// ownerKind selects one of the two owners of a session: its user or its client network.
type ownerKind int

const (
	ofUser ownerKind = iota
	ofAddress
	ownerKinds
)

// addressTreapRoot returns the root of the treap of an address's client network, or 0 if it has no session.
func (ss *sessionTable) addressTreapRoot(address [16]byte) sessionSlot {
	return ss.byAddress.Find(ss.hashClientNetwork(address), func(slot sessionSlot) bool {
		return sameClientNetwork(ss.at(slot).address, address)
	})
}

// findOldestByAddress returns the oldest session of an address's client network, or 0.
func (ss *sessionTable) findOldestByAddress(address [16]byte) sessionSlot {
	return ss.treap(ofAddress).oldest(ss.addressTreapRoot(address))
}

// userLinks locates a user's sessions. It is derived from the session and user records, so it is not part of a
// snapshot.
type userLinks struct {
	// heads are the oldest sessions in the user's two rings (non-permanent and permanent), indexed by permanenceIndex.
	heads      [2]sessionSlot
	roots      [2]sessionSlot // roots of the user's treaps of unrevoked sessions, indexed by permanenceIndex
	nextPurge  userSlot
	chargedKiB [2]uint32 // against the user's quotas, indexed by permanenceIndex
	ownKiB     uint32    // the part of both charges that no service has created
}

func (l *userLinks) ringHead(permanent bool) *sessionSlot {
	return &l.heads[permanenceIndex(permanent)]
}

func (l *userLinks) treapRoot(permanent bool) *sessionSlot {
	return &l.roots[permanenceIndex(permanent)]
}

// hasSessions reports whether the user has a stored session.
func (l *userLinks) hasSessions() bool { return l.heads != [2]sessionSlot{} }

// permanenceIndex returns the index of a user's session list: 1 for permanent sessions, otherwise 0.
func permanenceIndex(permanent bool) int {
	if permanent {
		return 1
	}
	return 0
}
