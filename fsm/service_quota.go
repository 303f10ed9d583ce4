package fsm

import (
	"fmt"

	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// A service can log in any name, so the user quota does not bound it. The sessions that services have created under one
// policy therefore share a quota in the users' part of the budget. Services with the same policy can already end each
// other's sessions (docs/adr/0135).

// serviceQuotaFactor is the quota of a policy's services, as a multiple of the users' free memory. One policy can thus
// fill seven eighths, and another can still grow until it is as large. This is the dynamic threshold of Choudhury and
// Hahne (1998).
const serviceQuotaFactor = 7

// anonymousQuotaFactor replaces serviceQuotaFactor for the growth of anonymous sessions, which any visitor can have a
// service create. They stop at three quarters, so that the service can still log users in.
const anonymousQuotaFactor = 3

// isFromService reports whether a service has created the session or its parent.
func (ss *sessionTable) isFromService(r *sessionRec) bool {
	if r.isDelegated() {
		r = ss.at(ss.parentOf(r))
	}
	return r.methods&confinedToPolicy != 0
}

// serviceSessionBytes is charged for each session of a service, besides its blobs. It includes a user record, which the
// session may be alone in keeping, and the optional fields, which change without an adjustment.
const serviceSessionBytes = budget.SessionRecordBytes + budget.UserRecordBytes + optionalFieldsBytes

// optionalFieldsBytes is the size class of optionalFields with an idle timeout and relations.
const optionalFieldsBytes = 48

// adjustServiceCharge adds a session to (delta = 1) or removes it from (delta = -1) the memory that the services of its
// policy are charged, except for its user's name.
func (ss *sessionTable) adjustServiceCharge(r *sessionRec, delta int64) {
	if !ss.isFromService(r) {
		return
	}
	relations := ss.relationsOf(r)
	relations.claims = sessionClaims{} // they change without an adjustment, and no service chooses them
	blobs := [...][]byte{
		ss.arena.Get(r.userAgent), ss.arena.Get(r.attributes), ss.arena.Get(r.keyHistory),
		relations.encode(), ss.arena.Get(ss.optionalFieldsOf(r).device.keys),
	}
	bytes := int64(serviceSessionBytes)
	for _, blob := range blobs {
		if len(blob) > 0 {
			bytes += mem.BlobSize(len(blob))
		}
	}
	ss.serviceBytes[r.policy] += delta * bytes
}

// adjustServiceNameCharge is adjustServiceCharge for the name of the session's user.
func (s *state) adjustServiceNameCharge(r *sessionRec, delta int64) {
	if s.sessions.isFromService(r) {
		s.sessions.serviceBytes[r.policy] += delta * mem.BlobSize(len(s.users.name(r.user)))
	}
}

// adjustServiceNameCharges is adjustServiceNameCharge for all sessions of a user. A rename needs it before and after.
func (s *state) adjustServiceNameCharges(user userSlot, delta int64) {
	for _, permanent := range []bool{false, true} {
		first := *s.users.links.At(user).ringHead(permanent)
		for slot := first; slot != 0; {
			s.adjustServiceNameCharge(s.sessions.at(slot), delta)
			slot = s.sessions.nextInRing(slot, ofUser)
			if slot == first {
				break
			}
		}
	}
}

// checkSessionGrowth is checkMemoryGrowth for bytes that are added to a session, or to a new delegated one of it.
func (s *state) checkSessionGrowth(r *sessionRec, bytes int) *session.Error {
	if s.sessions.isFromService(r) {
		return s.checkServiceGrowth(r.policy, string(s.users.name(r.user)), bytes)
	}
	return s.checkUserGrowth(r.user, bytes)
}

// checkServiceGrowth is checkMemoryGrowth for a session that a policy's service has created for owner.
func (s *state) checkServiceGrowth(policy uint8, owner string, bytes int) *session.Error {
	factor := int64(serviceQuotaFactor)
	if username.IsAnonymousOwner(owner) {
		factor = anonymousQuotaFactor
	}
	free, charged := s.freeUserMemoryAfter(bytes), s.sessions.serviceBytes[policy]
	switch {
	case free.isExhausted():
		return s.errOutOfMemory()
	case free.isReservedFromPolicy(charged) || charged+int64(bytes) > factor*free.bytes:
		return s.errServiceQuota(policy)
	}
	return nil
}

// checkPreferenceGrowth is checkMemoryGrowth for preferences that are written with the given session. They outlive it,
// so no policy is charged. For a service's session, all memory of users therefore counts as the service's.
func (s *state) checkPreferenceGrowth(r *sessionRec, bytes int) *session.Error {
	used, _ := s.userMemory(nil)
	if s.sessions.isFromService(r) && used+int64(bytes) > serviceQuotaFactor*s.freeUserMemoryAfter(bytes).bytes {
		return s.errOutOfMemory()
	}
	return s.checkMemoryGrowth(bytes)
}

// errServiceQuota rejects a write that would take memory which is left for others.
func (s *state) errServiceQuota(policy uint8) *session.Error {
	return &session.Error{Code: session.CodeOutOfMemory, Message: fmt.Sprintf(
		"the sessions that services have created under the policy %s fill their quota of the cluster's memory; "+
			"an admin can revoke some of them, %s",
		s.policies.at(policy).Name, s.memoryAdvice())}
}
