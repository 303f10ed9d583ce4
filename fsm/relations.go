package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sessionRelations are a session's optional parent, identity at an identity provider, audience, label and claims.
// They are stored as one immutable blob, referenced from optionalSessionFields.
type sessionRelations struct {
	parent session.ID // of a delegated session; zero = none
	// subject and sid identify the user and the session at an identity provider; zero = none.
	subject, sid contract.ProviderIdentityHash
	audience     session.Audience // of a site or of the console; "" = that of the policy
	label        string           // the label that the user gave the session; "" = none
	claims       sessionClaims
}

const relationsHead = session.IDBytes + 2*len(contract.ProviderIdentityHash{}) + 1 // 1: the length of the audience

// labelAndIdentityMessage is a protobuf message that carries sessionRelations: a login command or a stored session.
type labelAndIdentityMessage interface {
	GetLabel() string
	GetAudience() string
	GetSubjectHash() []byte
	GetSidHash() []byte
}

// parseRelations validates all relations but the parent and the claims.
func parseRelations(m labelAndIdentityMessage) (x sessionRelations, err *session.Error) {
	x.label = m.GetLabel()
	x.audience = session.Audience(m.GetAudience())
	copy(x.subject[:], m.GetSubjectHash())
	copy(x.sid[:], m.GetSidHash())
	return x, cmp.Or(
		checkIdentityHash("subject_hash", m.GetSubjectHash()),
		checkIdentityHash("sid_hash", m.GetSidHash()),
		check.That("sid_hash", len(m.GetSidHash()) == 0 || len(m.GetSubjectHash()) > 0, "requires subject_hash"),
		invalidValue("label", contract.ValidateLabel(x.label)),
		check.That("audience", x.audience == "" || isValidBrowserAudience(x.audience), "is neither a site nor the console"),
	)
}

// checkIdentityHash checks that b is empty or a contract.ProviderIdentityHash.
func checkIdentityHash(field string, b []byte) *session.Error {
	return check.OptionalLen(field, b, len(contract.ProviderIdentityHash{}))
}

// identityHash converts bytes that checkIdentityHash accepts. Empty input is the zero hash.
func identityHash(b []byte) (h contract.ProviderIdentityHash) {
	copy(h[:], b)
	return h
}

func isValidBrowserAudience(a session.Audience) bool {
	host, _ := a.Site()
	return a == session.AudienceConsole || contract.ValidateSiteHost(host) == nil
}

// encode serializes x. It returns nil if the session has no relations.
func (x *sessionRelations) encode() []byte {
	if *x == (sessionRelations{}) {
		return nil
	}
	out := make([]byte, 0, relationsHead+len(x.audience)+len(x.label))
	out = append(append(append(out, x.parent[:]...), x.subject[:]...), x.sid[:]...)
	out = append(append(out, byte(len(x.audience))), x.audience...)
	out = append(out, x.label...)
	if x.claims == (sessionClaims{}) {
		return out
	}
	return x.claims.appendTo(append(out, claimsMark...))
}

func decodeRelations(b []byte) (x sessionRelations) {
	if len(b) == 0 {
		return x
	}
	b = b[copy(x.parent[:], b):]
	b = b[copy(x.subject[:], b):]
	b = b[copy(x.sid[:], b):]
	x.audience, b = session.Audience(b[1:1+int(b[0])]), b[1+int(b[0]):]
	label, claims, found := bytes.Cut(b, []byte(claimsMark))
	x.label = string(label)
	if found {
		x.claims = decodeClaims(claims)
	}
	return x
}

func (ss *sessionTable) relationsOf(r *sessionRec) sessionRelations {
	if r.flags&sessionRelated == 0 {
		return sessionRelations{}
	}
	return decodeRelations(ss.arena.Get(ss.optionalFieldsOf(r).related))
}

// isDelegated reports whether the session was created by another session of its user, its parent.
func (r *sessionRec) isDelegated() bool { return r.methods == methodDelegation }

// parentOf returns the parent of a delegated session. The parent is always removed after its delegated sessions.
func (ss *sessionTable) parentOf(r *sessionRec) sessionSlot {
	return ss.findByID(session.ID(ss.arena.Get(ss.optionalFieldsOf(r).related)[:session.IDBytes]))
}

// isParentAlive returns false for a delegated session whose parent is dead, whatever its own timers say.
func (s *state) isParentAlive(r *sessionRec) bool {
	return !r.isDelegated() || s.isActive(s.sessions.parentOf(r))
}

// providerIdentityIndexEntry indexes a session by provider identity. A session has one entry for its subject and one
// for its SID.
type providerIdentityIndexEntry struct {
	hash contract.ProviderIdentityHash
	seq  uint64
}

func newProviderIdentityIndex() *btree.BTreeG[providerIdentityIndexEntry] {
	return btree.NewG(accountsDegree, func(a, b providerIdentityIndexEntry) bool {
		if a.hash == b.hash {
			return a.seq < b.seq
		}
		x, y := binary.BigEndian.Uint64(a.hash[:]), binary.BigEndian.Uint64(b.hash[:])
		if x != y {
			return x < y
		}
		return binary.BigEndian.Uint64(a.hash[8:]) < binary.BigEndian.Uint64(b.hash[8:])
	})
}

// indexRelations indexes a stored session by its parent and provider identity.
func (ss *sessionTable) indexRelations(slot sessionSlot) {
	rec := ss.at(slot)
	x := ss.relationsOf(rec)
	if rec.isDelegated() {
		parent := ss.parentOf(rec)
		if ss.delegated == nil {
			ss.delegated = map[sessionSlot][]sessionSlot{}
		}
		ss.delegated[parent] = append(ss.delegated[parent], slot)
	}
	ss.scheduleRevalidation(slot, x.claims)
	for _, hash := range [...]contract.ProviderIdentityHash{x.subject, x.sid} {
		if hash != (contract.ProviderIdentityHash{}) {
			ss.identities.ReplaceOrInsert(providerIdentityIndexEntry{hash, rec.seq})
		}
	}
}

// removeDelegatedSessions removes the delegated sessions of a parent.
func (s *state) removeDelegatedSessions(slot sessionSlot) {
	if children := s.sessions.delegated[slot]; children != nil {
		delete(s.sessions.delegated, slot)
		for _, child := range children {
			s.removeSessionAndReportEnded(child, CauseParent)
		}
	}
}

// unindexRelations undoes indexRelations before a session is removed. It removes the session's delegated sessions
// first.
func (s *state) unindexRelations(slot sessionSlot) {
	s.removeDelegatedSessions(slot)
	rec := s.sessions.at(slot)
	if rec.flags&sessionRelated == 0 {
		return
	}
	if rec.isDelegated() {
		parent := s.sessions.parentOf(rec)
		if all := s.sessions.delegated[parent]; all != nil { // nil while the parent itself is being removed
			all = slices.DeleteFunc(all, func(child sessionSlot) bool { return child == slot })
			s.sessions.delegated[parent] = all
			if len(all) == 0 {
				delete(s.sessions.delegated, parent)
			}
		}
	}
	x := s.sessions.relationsOf(rec)
	s.sessions.releaseProviderSession(slot, x.claims)
	for _, hash := range [...]contract.ProviderIdentityHash{x.subject, x.sid} {
		if hash != (contract.ProviderIdentityHash{}) {
			s.sessions.identities.Delete(providerIdentityIndexEntry{hash, rec.seq})
		}
	}
}

// findByProviderIdentity returns the oldest session with an identity hash, or 0.
func (ss *sessionTable) findByProviderIdentity(hash contract.ProviderIdentityHash) (slot sessionSlot) {
	ss.identities.AscendGreaterOrEqual(providerIdentityIndexEntry{hash: hash},
		func(i providerIdentityIndexEntry) bool {
			if i.hash == hash {
				slot = ss.order.Find(i.seq)
			}
			return false
		})
	return slot
}

// bytesOrNil returns a copy of a hash, ID or address for a message, or nil if it is zero.
func bytesOrNil(h [16]byte) []byte {
	if h == ([16]byte{}) {
		return nil
	}
	return slices.Clone(h[:])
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
		s.checkMemoryGrowth(sessionRecordBytes+len(c.UserAgent))); err != nil {
		return err
	}
	if s.sessions.isKeyTaken(key) || s.sessions.findByID(id) != 0 {
		return reject.ConcurrentChange("key_hash")
	}
	if c.Caller == nil {
		s.setSessionActor(presented.slot, c.Address)
	}
	if len(s.sessions.delegated[presented.slot]) >= contract.MaxDelegatedSessions {
		s.removeSession(s.sessions.siteSessionToEvict(presented.slot), CauseReplaced)
	}
	slot := s.createDelegatedSession(c, presented.slot, key, id)
	s.recordTouch(presented.slot, false)
	s.setSessionResult(slot, "", r)
	return nil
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
	case roles&^impliedRoles(s.effectiveRoles(rec)) != 0:
		return errDelegatedRoleNotHeld()
	case c.Site != "" && (!isAtSite || rec.isPermanent()):
		return contract.ErrOutsideAudience()
	case len(s.sessions.delegated[parent]) >= contract.MaxDelegatedSessions &&
		(c.Site == "" || s.sessions.siteSessionToEvict(parent) == 0):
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
	rec.agent = s.arena.Put([]byte(c.UserAgent))
	roles, _ := roleSets.toBitmask(c.Roles)
	rec.roles, rec.methods = cmp.Or(roles, s.effectiveRoles(&parentRec)), methodDelegation
	rec.flags = sessionRelated | parentRec.flags&(sessionPermanent|sessionAddressBound|sessionNodeLocal)
	copy(rec.address[:], c.Address)
	x := optionalSessionFields{node: s.sessions.optionalFieldsOf(&parentRec).node}
	if !parentRec.isPermanent() {
		rec.flags |= sessionIdleOverride // 0 = none
		if idleMS := c.GetIdleMs(); idleMS != 0 {
			x.idleMS = idleMS
			x.windowMS = s.policies.at(parentRec.policy).sessionTouchWindowMS(idleMS)
		}
	}
	related := sessionRelations{parent: parentRec.id, audience: s.sessions.relationsOf(&parentRec).audience, label: c.Label}
	if c.Site != "" {
		related.audience, x.idleMS = session.SiteAudience(c.Site), contract.SiteCodeLifetime.Milliseconds()
	}
	x.related = s.arena.Put(related.encode())
	s.sessions.setOptionalFields(&rec, x)
	slot := s.storeSession(rec)
	// A copy, so that a thief who has delegated does not gain the user's later reauthentications.
	s.sessions.setKeyHistory(slot, &keyHistory{authMS: min(s.sessions.lastAuthMS(&parentRec), s.ClockMS)})
	s.activity.CountLogin()
	s.emitSessionEvent(slot, Event{Kind: EventLogin, Method: "delegation", UserAgent: c.UserAgent})
	return slot
}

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
	children := ss.delegated[parent]
	for _, matches := range [...]func(*sessionRec) bool{ss.awaitsSiteCode, ss.isSiteSession} {
		if i := slices.IndexFunc(children, func(c sessionSlot) bool { return matches(ss.at(c)) }); i >= 0 {
			return children[i]
		}
	}
	return 0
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
	for _, sibling := range slices.Clone(s.sessions.delegated[s.sessions.browserSessionOf(slot)]) {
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

// MaxIdentityRevocations is the maximum number of sessions that one RevokeIdentity command revokes. Sessions that end
// together with the last of them may exceed it.
const MaxIdentityRevocations = 512

// logoutProviderIdentity revokes the sessions of a user who logged out at an identity provider. Only the command that
// revokes the last session consumes the logout token, so the provider can resend it if the node fails earlier.
func (s *state) logoutProviderIdentity(c *fsmpb.RevokeIdentity, r *fsmpb.Result) *session.Error {
	subject, sid := identityHash(c.SubjectHash), identityHash(c.SidHash)
	token := identityHash(c.TokenHash)
	hasToken := token != contract.ProviderIdentityHash{}
	err := cmp.Or(
		checkIdentityHash("subject_hash", c.SubjectHash),
		checkIdentityHash("sid_hash", c.SidHash),
		checkIdentityHash("token_hash", c.TokenHash),
		check.Count("realm_users", len(c.RealmUsers), contract.MaxIdentityRealms),
		check.That("token_expiry_ms", hasToken == (c.TokenExpiryMs != 0), "must be set exactly with token_hash"),
		check.That("subject_hash", subject != sid || len(c.RealmUsers) > 0, "is required without sid_hash and realm_users"),
	)
	if err != nil {
		return err
	}
	by, err := s.authorize(c.Caller, 0)
	if err == nil && !by.mayActForOthers() {
		err = errMissingRole()
	}
	if err == nil && hasToken {
		err = s.logoutTokens.Check(token, c.TokenExpiryMs)
	}
	if err != nil {
		return err
	}
	hash := subject
	if sid != (contract.ProviderIdentityHash{}) {
		hash = sid
	}
	count, more := s.revokeByProviderIdentity(hash)
	for _, name := range c.RealmUsers {
		count += s.revokeAppUser(name)
	}
	if hasToken && !more {
		s.logoutTokens.Use(token, c.TokenExpiryMs)
	}
	table.SetCount(r, count)
	r.More = more
	return nil
}

// revokeAppUser revokes the sessions of an application user and returns their number.
func (s *state) revokeAppUser(name string) (revokedCount uint64) {
	if appUser := s.users.find(name); appUser != 0 {
		revokedCount = s.markUserSessionsRevoked(appUser, false, 0)
	}
	if revokedCount > 0 {
		s.events.add(Event{Kind: EventUserSessionsRevoked, User: name, Count: revokedCount, Cause: CauseProvider})
	}
	return revokedCount
}

// revokeByProviderIdentity revokes the active sessions with an identity hash. more reports that some remain.
func (s *state) revokeByProviderIdentity(hash contract.ProviderIdentityHash) (count uint64, more bool) {
	if hash == (contract.ProviderIdentityHash{}) {
		return 0, false
	}
	first := s.sessions.n
	for first-s.sessions.n < MaxIdentityRevocations {
		slot := s.sessions.findByProviderIdentity(hash)
		if slot == 0 {
			return count, false
		}
		if !s.isActive(slot) {
			s.removeEndedSession(slot)
			continue
		}
		before := s.sessions.n
		s.removeSession(slot, CauseProvider)
		count += uint64(before - s.sessions.n)
	}
	return count, s.sessions.findByProviderIdentity(hash) != 0
}
