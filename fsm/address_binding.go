package fsm

import "github.com/hydrastore/hydrastore/session"

// addressBinding returns the effective address binding of a session.
func (ps *policyTable) addressBinding(r *sessionRec) session.AddressBinding {
	if r.flags&sessionAddressBound != 0 {
		return session.BindStrict
	}
	return ps.byIndex[r.policy].BindAddress
}

// allowsAddress reports whether the session's key may be presented from an address (16 bytes, or empty if unknown). Any
// address of the same client network is accepted.
func (s *state) allowsAddress(slot sessionSlot, address []byte) bool {
	r := s.sessions.at(slot)
	if s.policies.addressBinding(r) != session.BindStrict || r.address == ([16]byte{}) {
		return true
	}
	return len(address) == len(r.address) && sameClientNetwork(r.address, [16]byte(address))
}
