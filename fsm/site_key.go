package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A site key is a permanent session that opens one site (docs/adr/0176). If a directory or an identity provider
// authenticates its user, the key has claims, and is suspended while they are expired.

// suspendedMS is the expiry of the claims of a suspended key. It is in the past for every node's clock.
const suspendedMS = 1

func (r *sessionRec) isSiteKey() bool { return r.authMethods() == methodSiteKey }

func (s *state) createSiteKey(c *fsmpb.CreateSiteKey, r *fsmpb.Result) *session.Error {
	err := cmp.Or(
		check.KeyHash("key_hash", c.KeyHash),
		check.SessionID("id", c.Id),
		check.That("label", c.Label != "", "is required"),
		invalidValue("label", contract.ValidateLabel(c.Label)),
		invalidValue("site", contract.ValidateSiteHost(c.Site)),
		check.That("caller", len(c.Caller.GetKeyHash()) > 0, "must be a session"),
	)
	if err != nil {
		return err
	}
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	creator := *s.sessions.at(s.callerSession.slot)
	relations := sessionRelations{audience: session.SiteKeyAudience(c.Site), label: c.Label}
	if creator.methods&(methodDirectory|methodOIDC) != 0 {
		relations.claims = s.confirmedKeyClaims(creator.user, s.sessions.relationsOf(&creator).claims)
	}
	encoded := relations.encode()
	if err := cmp.Or(s.checkSiteKeyCreator(&creator),
		s.checkUserGrowth(creator.user, budget.SessionRecordBytes+len(encoded))); err != nil {
		return err
	}
	key, id := session.KeyHash(c.KeyHash), session.ID(c.Id)
	if s.sessions.isKeyTaken(key) || s.sessions.findByID(id) != 0 {
		return reject.ConcurrentChange("key_hash")
	}
	growth := userGrowth{user: creator.user, policy: creator.policy, permanent: true, kib: sessionChargeKiB(0)}
	victims, err := s.planQuotaEviction(growth)
	if err != nil {
		return err
	}
	rec := s.newSession(creator.user, creator.policy)
	rec.key, rec.id = key, id
	rec.roles, rec.methods = roleUser, methodSiteKey
	rec.flags = sessionPermanent | sessionHasRelations | creator.flags&(sessionAddressBound|sessionNodeLocal)
	rec.address = creator.address
	s.sessions.setOptionalFields(&rec, optionalFields{
		node: s.sessions.optionalFieldsOf(&creator).node, relations: s.arena.Put(encoded),
	})
	slot := s.storeSession(rec)
	s.activity.CountLogin()
	s.emitSessionEvent(slot, Event{Kind: EventLogin, Method: string(session.MethodSiteKey)})
	s.evictAtUserQuota(victims)
	s.setSessionResult(slot, "", r)
	return nil
}

// checkSiteKeyCreator checks whether a session may create another site key.
func (s *state) checkSiteKeyCreator(r *sessionRec) *session.Error {
	_, isAtSite := s.sessions.relationsOf(r).audience.Site()
	p := s.policies.at(r.policy)
	switch {
	case !isAtSite || r.isPermanent() || r.methods&(methodPassword|methodDirectory|methodOIDC) == 0:
		return errSiteKeyForbidden("only a browser in which the user has logged in can create a key")
	case r.requiresDeviceBinding():
		return errSiteKeyForbidden("this login is bound to its device, and a key would not be")
	case s.lacksRequiredSecondFactor(r):
		return errSiteKeyForbidden("log in with a second factor first")
	case p.PermanentCounted: // keys would fill the session limits, and no login could evict them
		return errSiteKeyForbidden("the policy " + p.Name + " counts permanent sessions")
	case len(s.sessions.siteKeys.Get(r.user)) >= contract.MaxSiteKeys:
		return errSiteKeyForbidden(fmt.Sprintf("a user has at most %d keys; delete one first", contract.MaxSiteKeys))
	case s.sessions.n >= maxSessions:
		return reject.ClusterLimit("sessions")
	}
	return nil
}

// confirmedKeyClaims returns the claims of a key whose user has just been confirmed with these claims.
func (s *state) confirmedKeyClaims(user userSlot, of sessionClaims) sessionClaims {
	c := sessionClaims{info: of.info, expiryMS: min(s.ClockMS+contract.SiteKeyGrace.Milliseconds(), MaxClockMS)}
	if !s.users.hasPin(user) { // a directory can be asked about a user who has no other session
		c.dueMS = of.dueMS
	}
	return c
}

// confirmSiteKeys renews the keys of a user whom a directory or an identity provider has just confirmed.
func (s *state) confirmSiteKeys(user userSlot, claims sessionClaims) {
	for _, slot := range s.sessions.siteKeys.Get(user) {
		s.sessions.setClaims(slot, s.confirmedKeyClaims(user, claims))
	}
}

// suspendSiteKeys suspends the keys of a user until the next confirmation. user may be 0.
func (s *state) suspendSiteKeys(user userSlot) {
	for _, slot := range s.sessions.siteKeys.Get(user) {
		s.sessions.setClaims(slot, sessionClaims{expiryMS: suspendedMS})
	}
}

// revokeLoginsAndSiteKeys is markUserSessionsRevoked for the sessions that are not permanent. It also revokes the site
// keys, because any of those sessions may have created one. A user without an account may have no record afterwards.
func (s *state) revokeLoginsAndSiteKeys(user userSlot, exempt uint64) uint64 {
	count := s.markUserSessionsRevoked(user, false, exempt)
	for _, slot := range slices.Clone(s.sessions.siteKeys.Get(user)) {
		if s.isActive(slot) {
			s.removeAndReport(slot, CauseRevoked)
			count++
		}
	}
	return count
}

// indexSiteKey indexes a stored session if it is a site key.
func (ss *sessionTable) indexSiteKey(slot sessionSlot) {
	r := ss.at(slot)
	if !r.isSiteKey() {
		return
	}
	ss.siteKeys.Put(r.user, append(ss.siteKeys.Get(r.user), slot))
}

func (ss *sessionTable) unindexSiteKey(slot sessionSlot) {
	r := ss.at(slot)
	if !r.isSiteKey() {
		return
	}
	ss.siteKeys.Put(r.user, slices.DeleteFunc(ss.siteKeys.Get(r.user), func(key sessionSlot) bool { return key == slot }))
	if len(ss.siteKeys.Get(r.user)) == 0 {
		ss.siteKeys.Delete(r.user)
	}
}

func errSiteKeyForbidden(reason string) *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: contract.FieldSiteKey, Message: reason}
}
