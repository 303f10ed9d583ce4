package fsm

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
