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
	kib := delta * s.chargeKiB(r)
	s.users.addCharge(r, kib)
	if !s.sessions.isFromService(r) {
		links := s.users.links.At(r.user)
		links.ownKiB = uint32(int64(links.ownKiB) + kib)
	}
}

func (us *userTable) addCharge(r *sessionRec, kib int64) {
	if !r.isPermanent() {
		us.addPolicyCharge(userAndPolicy{r.user, r.policy}, kib)
	}
	us.adjustApplicationBytes(r.user, -1)
	charged := &us.links.At(r.user).chargedKiB[permanenceIndex(r.isPermanent())]
	*charged = uint32(int64(*charged) + kib)
	us.adjustApplicationBytes(r.user, 1)
}

func (us *userTable) chargedKiB(user userSlot, permanent bool) int64 {
	return int64(us.links.At(user).chargedKiB[permanenceIndex(permanent)])
}

// userExcessKiB returns by how much a user would exceed a quota after growing by growthKiB. It is not positive if the
// growth fits.
func (s *state) userExcessKiB(user userSlot, permanent bool, growthKiB int64) int64 {
	usedKiB := growthKiB + s.users.chargedKiB(user, permanent)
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

// errUserQuota rejects a write for which too few of the user's sessions can be evicted.
func errUserQuota(quotaKiB int64) *session.Error {
	return &session.Error{Code: session.CodeSessionLimit, Field: "max_user_bytes", Message: fmt.Sprintf(
		"the user's sessions fill its quota of %d KiB; revoke some of them, or raise the quota with "+
			"hydrastore limits set --max-user-memory",
		quotaKiB)}
}
