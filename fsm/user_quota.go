package fsm

import (
	"fmt"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Each user has a memory quota for its permanent sessions, and one of the same size for all others. Delegated and site
// sessions count. Session keys do not, because their application's quota covers them (docs/adr/0135).

const (
	// sessionBaseBytes is charged for a session's record, label and key history. With a browser's user agent, a session
	// is then charged 1 KiB.
	sessionBaseBytes = 768
	// userQuotasPerBudget divides the cluster's budget into the default quota. The sixteenth that applications cannot take
	// holds 64 full quotas.
	userQuotasPerBudget = 1024
	// permittedSessionKiB is the least default quota for each session that a policy's max_sessions_per_user permits.
	permittedSessionKiB = 2
)

// sessionChargeKiB returns the charge for a session with that many bytes of user agent, attributes and tokens.
func sessionChargeKiB(bytes int) int64 { return int64(sessionBaseBytes+bytes+1023) >> 10 }

// chargeKiB returns how much of its user's quota a session takes.
func (s *state) chargeKiB(r *sessionRec) int64 {
	if r.belongsToApplication() {
		return 0
	}
	return s.chargeWithAttributesKiB(r, s.arena.Get(r.attributes))
}

func (s *state) chargeWithAttributesKiB(r *sessionRec, attributes []byte) int64 {
	bytes := len(s.arena.Get(r.userAgent)) + len(attributes)
	if r.isFromProvider() {
		bytes += len(s.arena.Get(s.sessions.relationsOf(r).claims.tokens))
	}
	return sessionChargeKiB(bytes)
}

// adjustCharges adds a session to (delta = 1) or removes it from (delta = -1) the quotas of its user and its service.
func (s *state) adjustCharges(r *sessionRec, delta int64) {
	s.sessions.adjustServiceCharge(r, delta)
	s.adjustServiceNameCharge(r, delta)
	s.sessions.adjustRenewalReserve(r, delta)
	s.users.addCharge(r.user, r.isPermanent(), delta*s.chargeKiB(r))
}

func (us *userTable) addCharge(slot userSlot, permanent bool, kib int64) {
	us.adjustApplicationBytes(slot, -1)
	charged := &us.links.At(slot).chargedKiB[permanenceIndex(permanent)]
	*charged = uint32(int64(*charged) + kib)
	us.adjustApplicationBytes(slot, 1)
}

// userExcessKiB returns by how much a user would exceed a quota after growing by growthKiB. It is not positive if the
// growth fits.
func (s *state) userExcessKiB(user userSlot, permanent bool, growthKiB int64) int64 {
	usedKiB := growthKiB + int64(s.users.links.At(user).chargedKiB[permanenceIndex(permanent)])
	if usedKiB <= contract.MinUserBytes>>10 { // spares nearly all logins the loop over the policies
		return 0
	}
	quotaKiB := s.userQuotaKiB()
	if quotaKiB == 0 {
		return 0
	}
	return usedKiB - quotaKiB
}

// userQuotaKiB returns the quota of each user; 0 = none, because no node has reported its memory.
func (s *state) userQuotaKiB() int64 {
	if s.limits.MaxUserBytes != 0 || s.budget.Bytes() == 0 {
		return s.limits.MaxUserBytes >> 10
	}
	quotaKiB := max(s.budget.Bytes()/userQuotasPerBudget, contract.MinUserBytes) >> 10
	for _, p := range s.policies.all() {
		if p != nil {
			quotaKiB = max(quotaKiB, int64(p.MaxSessionsPerUser)*permittedSessionKiB)
		}
	}
	return quotaKiB
}

// userGrowth is what a command adds to the sessions of one user.
type userGrowth struct {
	user      userSlot // 0 = a user without a record
	permanent bool
	kib       int64
	keep      sessionSlot // the session that grows or delegates, which is not evicted, nor is its parent; 0 = none
}

// attributeGrowth returns the growth of a session whose attributes are replaced by blob.
func (s *state) attributeGrowth(slot sessionSlot, blob []byte) userGrowth {
	r := s.sessions.at(slot)
	kib := s.chargeWithAttributesKiB(r, blob) - s.chargeKiB(r)
	return userGrowth{user: r.user, permanent: r.isPermanent(), kib: kib, keep: slot}
}

// planQuotaEviction returns the sequence numbers of the user's oldest sessions that must be evicted for g. It changes
// nothing, and returns an error if too few can be evicted. A user above a lowered quota loses at most twice the growth,
// which bounds the work and still shrinks the excess.
func (s *state) planQuotaEviction(g userGrowth) (victims []uint64, err *session.Error) {
	if g.user == 0 || g.kib <= 0 {
		return nil, nil
	}
	excessKiB := s.userExcessKiB(g.user, g.permanent, g.kib)
	wantedKiB := min(excessKiB, 2*g.kib)
	freedKiB, skipped := int64(0), 0
	slot := *s.users.links.At(g.user).ringHead(g.permanent)
	for ; slot != 0 && freedKiB < wantedKiB && skipped < maxSkippedSessions; slot = s.nextSkippingApplications(slot) {
		if s.isEvictableFor(slot, g) {
			r := s.sessions.at(slot)
			victims = append(victims, r.seq)
			freedKiB += s.chargeKiB(r)
		} else {
			skipped++
		}
	}
	if freedKiB < min(excessKiB, g.kib) {
		return nil, errUserQuota(s.userQuotaKiB())
	}
	return victims, nil
}

// nextSkippingApplications returns the user's next session in the order of creation, or 0. It passes a run of
// applications' sessions in one step, because an application decides how many there are.
func (s *state) nextSkippingApplications(slot sessionSlot) sessionSlot {
	r := s.sessions.at(slot)
	user := s.users.links.At(r.user)
	if r.belongsToApplication() && !s.users.isBulkRevoked(s.users.at(r.user), r) { // so the later ones are in the treap
		return s.sessions.treap(ofUser).oldestNativeAfter(*user.treapRoot(r.isPermanent()), r.seq)
	}
	if next := s.sessions.nextInRing(slot, ofUser); next != *user.ringHead(r.isPermanent()) {
		return next
	}
	return 0
}

func (s *state) isEvictableFor(slot sessionSlot, g userGrowth) bool {
	r := s.sessions.at(slot)
	switch {
	case slot == g.keep || r.belongsToApplication():
		return false
	case g.keep != 0 && s.sessions.at(g.keep).isDelegated() && s.sessions.parentOf(s.sessions.at(g.keep)) == slot:
		return false
	}
	return !r.isPermanent() || !s.isActive(slot)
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
	g := userGrowth{user: r.user, permanent: r.isPermanent(), kib: min(growthKiB, excessKiB), keep: keep}
	victims, _ := s.planQuotaEviction(g) // none if too few can be evicted
	s.evictAtUserQuota(victims)
}

// errUserQuota rejects a write for which too few of the user's sessions can be evicted.
func errUserQuota(quotaKiB int64) *session.Error {
	return &session.Error{Code: session.CodeSessionLimit, Field: "max_user_bytes", Message: fmt.Sprintf(
		"the user's sessions fill its quota of %d KiB; revoke some of them, or raise the quota with "+
			"hydrastore limits set --max-user-memory",
		quotaKiB)}
}
