package fsm

import (
	"cmp"
	"fmt"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// isDelegated reports whether the session was created by another session of its user, its parent.
func (r *sessionRec) isDelegated() bool { return r.authMethods() == methodDelegation }

// parentOf returns the parent of a delegated session. The parent is always removed after its delegated sessions.
func (ss *sessionTable) parentOf(r *sessionRec) sessionSlot {
	return ss.findByID(session.ID(ss.arena.Get(ss.optionalFieldsOf(r).relations)[:session.IDBytes]))
}

// isParentAlive returns false for a delegated session whose parent has ended, whatever its own timers say.
func (s *state) isParentAlive(r *sessionRec) bool {
	return !r.isDelegated() || s.isActive(s.sessions.parentOf(r))
}

// delegateSession creates a delegated session.
func (s *state) delegateSession(c *fsmpb.DelegateSession, r *fsmpb.Result) *session.Error {
	if err := validateDelegation(c); err != nil {
		return err
	}
	key, id := session.KeyHash(c.NewKeyHash), session.ID(c.Id)
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.checkDelegation(c, presented.slot),
		s.checkSessionGrowth(s.sessions.at(presented.slot), budget.SessionRecordBytes+len(c.UserAgent))); err != nil {
		return err
	}
	if s.sessions.isKeyTaken(key) || s.sessions.findByID(id) != 0 {
		return reject.ConcurrentChange("key_hash")
	}
	victims, err := s.planQuotaEviction(s.delegationGrowth(c, presented.slot))
	if err != nil {
		return err
	}
	if c.Caller == nil {
		s.setSessionActor(presented.slot, c.Address)
	}
	if len(s.sessions.delegated.Get(presented.slot)) >= contract.MaxDelegatedSessions {
		s.removeSession(s.sessions.siteSessionToEvict(presented.slot), CauseReplaced)
	}
	slot := s.createDelegatedSession(c, presented.slot, key, id)
	s.evictAtUserQuota(victims)
	s.recordTouch(presented.slot, false)
	s.setSessionResult(slot, "", r)
	return nil
}

// delegationGrowth returns what a delegation adds to the sessions of the parent's user.
func (s *state) delegationGrowth(c *fsmpb.DelegateSession, parent sessionSlot) userGrowth {
	r := s.sessions.at(parent)
	kib := sessionChargeKiB(len(c.UserAgent))
	return userGrowth{user: r.user, policy: r.policy, permanent: r.isPermanent(), kib: kib, keep: parent}
}

// validateDelegation performs the validation that does not depend on the state.
func validateDelegation(c *fsmpb.DelegateSession) *session.Error {
	_, rolesErr := parseRoles("roles", c.Roles)
	err := cmp.Or(
		check.KeyHash("new_key_hash", c.NewKeyHash),
		check.SessionID("id", c.Id),
		rolesErr,
		check.That("label", (c.Label == "") != (c.Site == ""), "is required without site, and not allowed with it"),
		invalidValue("label", contract.ValidateLabel(c.Label)),
	)
	if err == nil && c.Site != "" {
		err = cmp.Or(
			invalidValue("site", contract.ValidateSiteHost(c.Site)),
			check.That("site", c.IdleMs == nil && len(c.Roles) == 0, "excludes an idle timeout and roles"),
		)
	}
	if err == nil && len(c.UserAgent) > contract.MaxUserAgentBytes {
		return reject.ClusterLimit("user_agent")
	}
	return err
}

// checkDelegation checks whether parent may have another delegated session.
func (s *state) checkDelegation(c *fsmpb.DelegateSession, parent sessionSlot) *session.Error {
	rec := s.sessions.at(parent)
	roles, _ := roleSets.toBitmask(c.Roles)
	_, isAtSite := s.sessions.relationsOf(rec).audience.Site()
	switch {
	case rec.isDelegated():
		return errNestedDelegation()
	case s.users.applications[rec.user] != nil:
		return errMissingRole() // an application key grants only keyspace access
	case rec.requiresDeviceBinding():
		return errDeviceProofRequired() // a stolen cookie would yield a key that needs no device
	case s.lacksRequiredSecondFactor(rec):
		return contract.ErrSessionLacksSecondFactor()
	case roles&^impliedRoles(s.effectiveRoles(rec)) != 0:
		return errDelegatedRoleNotHeld()
	case rec.isSiteKey(), c.Site != "" && (!isAtSite || rec.isPermanent()):
		return contract.ErrOutsideAudience()
	case len(s.sessions.delegated.Get(parent)) >= contract.MaxDelegatedSessions && !s.sessions.mayEvictFor(c, parent):
		return errTooManyDelegatedSessions()
	case s.sessions.n >= maxSessions:
		return reject.ClusterLimit("sessions")
	case c.IdleMs == nil:
		return nil
	case rec.isPermanent():
		return errPermanentSessionIdleTimeout()
	}
	return checkIdleOverride("idle_timeout_s", *c.IdleMs)
}

// createDelegatedSession stores a delegated session. The command has been validated.
func (s *state) createDelegatedSession(
	c *fsmpb.DelegateSession, parent sessionSlot, key session.KeyHash, id session.ID,
) sessionSlot {
	parentRec := *s.sessions.at(parent)
	rec := s.newSession(parentRec.user, parentRec.policy)
	rec.key, rec.id = key, id
	rec.userAgent = s.arena.Put([]byte(c.UserAgent))
	roles, _ := roleSets.toBitmask(c.Roles)
	rec.roles, rec.methods = cmp.Or(roles, s.effectiveRoles(&parentRec)), methodDelegation
	setFlag(&rec.methods, withSecondFactor, parentRec.hasSecondFactor()) // a copy, like the authentication time
	rec.flags = sessionHasRelations | parentRec.flags&(sessionPermanent|sessionAddressBound|sessionNodeLocal)
	copy(rec.address[:], c.Address)
	x := optionalFields{node: s.sessions.optionalFieldsOf(&parentRec).node}
	if !parentRec.isPermanent() {
		rec.flags |= sessionIdleOverride // 0 = none
		if idleMS := c.GetIdleMs(); idleMS != 0 {
			x.idleMS = idleMS
			x.windowMS = s.policies.at(parentRec.policy).sessionTouchWindowMS(idleMS)
		}
	}
	relations := sessionRelations{parent: parentRec.id, label: c.Label}
	relations.audience = s.sessions.relationsOf(&parentRec).audience
	if c.Site != "" {
		relations.audience, x.idleMS = session.SiteAudience(c.Site), contract.SiteCodeLifetime.Milliseconds()
	}
	x.relations = s.arena.Put(relations.encode())
	s.sessions.setOptionalFields(&rec, x)
	slot := s.storeSession(rec)
	// A copy, so that a thief who has delegated does not gain the user's later reauthentications.
	s.sessions.setKeyHistory(slot, &keyHistory{authMS: min(s.sessions.lastAuthMS(&parentRec), s.ClockMS)})
	s.activity.CountLogin()
	s.emitSessionEvent(slot, Event{
		Kind: EventLogin, Method: "delegation", SecondFactor: rec.hasSecondFactor(), UserAgent: c.UserAgent,
	})
	return slot
}

// removeDelegatedSessions removes the delegated sessions of a parent.
func (s *state) removeDelegatedSessions(slot sessionSlot) {
	if children := s.sessions.delegated.Get(slot); children != nil {
		s.sessions.delegated.Delete(slot)
		for _, child := range children {
			s.removeAndReport(child, CauseParent)
		}
	}
}

// errDelegatedRoleNotHeld rejects the delegation of a role that the parent session lacks.
func errDelegatedRoleNotHeld() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "roles",
		Message: "a session can delegate only roles that it has"}
}

// errNestedDelegation rejects a delegation from a delegated session.
func errNestedDelegation() *session.Error {
	return session.Errorf(session.CodeForbidden,
		"a delegated session cannot create delegated sessions; use the user's own session")
}

// errTooManyDelegatedSessions rejects a delegation beyond MaxDelegatedSessions.
func errTooManyDelegatedSessions() *session.Error {
	return &session.Error{Code: session.CodeSessionLimit, Field: "label", Message: fmt.Sprintf(
		"a session has at most %d delegated sessions; revoke one of them first", contract.MaxDelegatedSessions)}
}
