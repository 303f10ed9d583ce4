package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// At its quota, a user loses the oldest sessions of the policy under which it holds the most. A service is confined to
// its policies, and could otherwise end the user's other sessions by logging that user in (docs/adr/0135).

// userGrowth is what a command adds to the sessions of one user.
type userGrowth struct {
	user      userSlot // 0 = a user without a record
	policy    uint8
	permanent bool
	kib       int64
	keep      sessionSlot // the session that grows or delegates, which is not evicted, nor is its parent; 0 = none
}

// maxSkippedPermanent bounds the search at a full quota for permanent sessions, which each rejected command repeats
// without a charge. It only has to find revoked sessions, and those come first.
const maxSkippedPermanent = 16

func (g userGrowth) maxSkipped() int {
	if g.permanent {
		return maxSkippedPermanent
	}
	return maxSkippedSessions
}

// attributeGrowth returns the growth of a session whose attributes are replaced by blob.
func (s *state) attributeGrowth(slot sessionSlot, blob []byte) userGrowth {
	r := s.sessions.at(slot)
	kib := s.chargeWithAttributesKiB(r, blob) - s.chargeKiB(r)
	return userGrowth{user: r.user, policy: r.policy, permanent: r.isPermanent(), kib: kib, keep: slot}
}

// planQuotaEviction returns the sequence numbers of the sessions that must be evicted for g. It changes nothing, and
// returns an error if too few can be evicted. A user above a lowered quota loses at most twice the growth, which bounds
// the work and still shrinks the excess.
func (s *state) planQuotaEviction(g userGrowth) (victims []uint64, err *session.Error) {
	if g.user == 0 {
		return nil, nil
	}
	excessKiB := s.userExcessKiB(g.user, g.permanent, g.kib)
	victims, freedKiB := s.findQuotaVictims(g, min(excessKiB, 2*g.kib))
	if freedKiB < min(excessKiB, g.kib) {
		return nil, errUserQuota(s.userQuotaKiB())
	}
	return victims, nil
}

// findQuotaVictims returns the sequence numbers of sessions that hold wantedKiB, or of all that can be evicted for g.
func (s *state) findQuotaVictims(g userGrowth, wantedKiB int64) (victims []uint64, freedKiB int64) {
	if wantedKiB <= 0 {
		return nil, 0
	}
	oldest, skipped := *s.users.links.At(g.user).ringHead(g.permanent), 0
	for _, policies := range s.policiesToEvictFrom(g) {
		earlier := victims // each pass finds the ended sessions again
		slot := oldest
		for ; slot != 0 && freedKiB < wantedKiB && skipped < g.maxSkipped(); slot = s.nextOfUser(slot, policies) {
			r := s.sessions.at(slot)
			if s.isEvictableFor(slot, g, policies) && !slices.Contains(earlier, r.seq) {
				victims = append(victims, r.seq)
				freedKiB += s.chargeKiB(r)
			} else {
				skipped++
			}
		}
	}
	return victims, freedKiB
}

// policiesToEvictFrom returns the order in which policies give way. A login must not fail, so it continues with the
// smaller ones. A session that asks to grow does not, or it could displace all others.
func (s *state) policiesToEvictFrom(g userGrowth) (order []policyInterval) {
	if g.permanent {
		return []policyInterval{allPolicies}
	}
	for _, c := range s.users.largestPolicies(g) {
		order = append(order, onlyPolicy(c.policy))
	}
	if asksToGrow := g.keep != 0 && g.kib > 0; asksToGrow {
		return order[:1]
	}
	return order
}

func (s *state) isEvictableFor(slot sessionSlot, g userGrowth, policies policyInterval) bool {
	r := s.sessions.at(slot)
	switch {
	case slot == g.keep || r.belongsToApplication():
		return false
	case g.keep != 0 && s.sessions.at(g.keep).isDelegated() && s.sessions.parentOf(s.sessions.at(g.keep)) == slot:
		return false
	case !s.isActive(slot):
		return true
	}
	return !r.isPermanent() && policies.contains(r.policy)
}

// evictAtUserQuota removes the victims of planQuotaEviction after the growth, until their user is within its quota.
func (s *state) evictAtUserQuota(victims []uint64) {
	for _, seq := range victims {
		slot := s.sessions.order.Find(seq)
		if slot == 0 { // it ended with its parent, or the command removed it
			continue
		}
		switch r := s.sessions.at(slot); {
		case s.userExcessKiB(r.user, r.isPermanent(), 0) <= 0:
			return
		case s.isActive(slot):
			s.removeAndReport(slot, CauseQuota)
		default:
			s.removeEndedSession(slot)
		}
	}
}

// evictAfterGrowth brings the user of a session back within its quota, after a growth that could not be rejected. It
// spares that session.
func (s *state) evictAfterGrowth(keep sessionSlot, growthKiB int64) {
	r := s.sessions.at(keep)
	excessKiB := s.userExcessKiB(r.user, r.isPermanent(), 0)
	g := userGrowth{user: r.user, policy: r.policy, permanent: r.isPermanent(), keep: keep} // it is charged already
	victims, _ := s.findQuotaVictims(g, min(excessKiB, 2*growthKiB))
	s.evictAtUserQuota(victims)
}
