package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/session"
)

// isSiteSession reports whether a login host has handed the session to a site (docs/adr/0078). Only such a delegated
// session has no label.
func (ss *sessionTable) isSiteSession(r *sessionRec) bool {
	return r.isDelegated() && ss.relationsOf(r).label == ""
}

// awaitsSiteCode reports whether the key of a site session is still its hand-off code, whose lifetime is the session's
// idle timeout.
func (ss *sessionTable) awaitsSiteCode(r *sessionRec) bool {
	return ss.isSiteSession(r) && ss.optionalFieldsOf(r).idleMS != 0
}

// browserSessionOf returns the parent of a site session, which has the timers and receives the logout of all sites. For
// any other session it returns slot.
func (ss *sessionTable) browserSessionOf(slot sessionSlot) sessionSlot {
	if r := ss.at(slot); ss.isSiteSession(r) {
		return ss.parentOf(r)
	}
	return slot
}

// siteSessionToEvict returns the oldest site session of a parent that awaits its code, or else its oldest site session,
// or 0. The browser gets a new one without a password.
func (ss *sessionTable) siteSessionToEvict(parent sessionSlot) sessionSlot {
	children := ss.delegated.Get(parent)
	for _, matches := range [...]func(*sessionRec) bool{ss.awaitsSiteCode, ss.isSiteSession} {
		if i := slices.IndexFunc(children, func(c sessionSlot) bool { return matches(ss.at(c)) }); i >= 0 {
			return children[i]
		}
	}
	return 0
}

// mayEvictFor reports whether a delegation may replace siteSessionToEvict. A page can embed any number of hand-offs,
// and must not thereby end the one with which its visitor opens another site.
func (ss *sessionTable) mayEvictFor(c *fsmpb.DelegateSession, parent sessionSlot) bool {
	victim := ss.siteSessionToEvict(parent)
	if c.Site == "" || victim == 0 {
		return false
	}
	return !c.Embedded || !ss.awaitsSiteCode(ss.at(victim))
}

func (s *state) redeemSiteCode(c *fsmpb.RedeemSiteCode, r *fsmpb.Result) *session.Error {
	err := cmp.Or(
		check.KeyHash("code_hash", c.CodeHash),
		check.KeyHash("key_hash", c.KeyHash),
		check.Address("address", c.Address),
	)
	if err != nil {
		return err
	}
	code, key := session.KeyHash(c.CodeHash), session.KeyHash(c.KeyHash)
	slot, _ := s.resolveSessionKey(code, c.Address, true)
	if slot == 0 || !s.sessions.awaitsSiteCode(s.sessions.at(slot)) {
		return session.ErrUnauthenticated()
	}
	if s.sessions.isKeyTaken(key) {
		return reject.ConcurrentChange("key_hash")
	}
	s.setSessionActor(slot, c.Address)
	site := s.sessions.relationsOf(s.sessions.at(slot)).audience
	for _, sibling := range slices.Clone(s.sessions.delegated.Get(s.sessions.browserSessionOf(slot))) {
		// Another tab may be about to redeem its code, so that session stays.
		if rec := s.sessions.at(sibling); s.sessions.isSiteSession(rec) && !s.sessions.awaitsSiteCode(rec) &&
			s.sessions.relationsOf(rec).audience == site {
			s.removeSession(sibling, CauseReplaced)
		}
	}
	s.sessions.replaceKey(slot, key)
	s.timers.setIdleTimeout(slot, 0)
	s.recordTouch(slot, false)
	s.setSessionResult(slot, "", r)
	return nil
}
