package fsm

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
