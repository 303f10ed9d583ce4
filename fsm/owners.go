package fsm

import (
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
