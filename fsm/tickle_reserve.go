package fsm

import "github.com/hydrastore/hydrastore/session"

// Under a policy with an inactivity timeout, a tickle stores the last activity in its session's optional fields. A node
// acknowledges tickles before they are written, so they cannot be rejected. Their memory therefore counts as used from
// the login on.

// adjustTickleReserve adds a session to (delta = 1) or removes it from (delta = -1) the bytes by which tickles can
// still enlarge the sessions of its policy.
func (ss *sessionTable) adjustTickleReserve(r *sessionRec, delta int64) {
	if r.belongsToApplication() || r.isPermanent() || r.isDelegated() {
		return
	}
	ss.tickleReserveBytes[r.policy] += delta * ss.optionalFieldsGrowth(r, r.flags|sessionTickled, ss.optionalFieldsOf(r))
}

// tickleReserveBytes returns the memory that tickles can still take.
func (s *state) tickleReserveBytes() (bytes int64) {
	for index, p := range s.policies.all() {
		if p != nil && p.InactivityTimeout > 0 {
			bytes += s.sessions.tickleReserveBytes[index]
		}
	}
	return bytes
}

// checkTickleReserveFits rejects a policy's first inactivity timeout if the reserve for its sessions would take the
// memory that is left for logins.
func (s *state) checkTickleReserveFits(p session.Policy) *session.Error {
	index, old := s.policies.find(p.Name)
	if old == nil || old.InactivityTimeout > 0 || p.InactivityTimeout == 0 {
		return nil
	}
	bytes := s.sessions.tickleReserveBytes[index]
	if free := s.freeUserMemoryAfter(int(bytes)); !free.isExhausted() && !free.isReservedFromPolicy(bytes) {
		return nil
	}
	return &session.Error{Code: session.CodeOutOfMemory, Field: "inactivity_timeout_s",
		Message: "this timeout needs memory for each of the policy's sessions, and too little would be left for logins; " +
			"revoke sessions, " + s.memoryAdvice()}
}
