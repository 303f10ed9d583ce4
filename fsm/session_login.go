package fsm

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/idempotency"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// loginRequest is a validated CreateSession.
type loginRequest struct {
	key           session.KeyHash
	id            session.ID
	user          userSlot // the user's slot; 0 = a user record without an account must be created
	policy        uint8
	roles         uint8
	externalRoles uint8 // from an external authenticator
	method        uint8
	flags         uint8
	idempotency   *idempotency.Request // nil = the request has no idempotency key
	writer        bool                 // may set attributes regardless of the policy
	blob          []byte               // attributes
	extras        optionalSessionFields
	related       sessionRelations
	replaces      *session.KeyHash // key of the session that the login replaces

	old     sessionSlot // slot of that session; 0 = none
	revokes sessionSlot // another session that the user chose to revoke; 0 = none
	address [16]byte    // zero = unknown
}

// isByAdmin reports whether this is an admin's login, which no limit may reject: an admin must be able to log in to
// free memory and sessions. Logins that create a permanent session (API key) are not exempt.
func (l *loginRequest) isByAdmin() bool {
	return l.roles&roleAdmin != 0 && l.flags&sessionPermanent == 0
}

func (s *state) createSession(c *fsmpb.CreateSession, r *fsmpb.Result) *session.Error {
	err := s.login(c, r)
	s.emitLoginEvent(c, r.Repeated, err)
	return err
}

// login creates the session, or answers a repeated request with the session of the first.
func (s *state) login(c *fsmpb.CreateSession, r *fsmpb.Result) *session.Error {
	var l loginRequest
	if err := l.parse(c); err != nil {
		return err
	}
	if err := s.throttle.CheckAttempt(c.Attempt); err != nil {
		return err
	}
	if c.NodeOnly {
		if err := check.NodeID("origin_node", s.Origin); err != nil {
			return err
		}
	}
	s.findSessionToReplace(c, &l) // early, because a superseded key revokes its session even if the login fails
	if len(c.UserAgent) > contract.MaxUserAgentBytes {
		return reject.ClusterLimit("user_agent")
	}
	blob, err := s.buildInitialAttributeBlob(nil, c.Attributes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("attributes", err)
	}
	l.blob = blob
	by, err := s.authorizeLogin(c, &l)
	if err == nil {
		err = s.choosePolicy(c, by, &l)
	}
	if err == nil {
		err = s.chooseSessionTimeoutsAndBinding(c, by, &l)
	}
	if err == nil && !l.writer && l.method != methodOIDC && len(c.SubjectHash) > 0 {
		err = errProviderIdentityForbidden()
	}
	if err == nil {
		err = s.checkLoginPolicyUnchanged(c, &l)
	}
	if err == nil && (s.sessions.isKeyTaken(l.key) || s.sessions.findByID(l.id) != 0) {
		err = reject.ConcurrentChange("key_hash")
	}
	if err != nil {
		return err
	}
	if l.idempotency != nil {
		if err := s.replayLogin(&l, c.Address, r); err != nil {
			return err
		}
		if r.Repeated {
			s.recordPasswordSuccess(c)
			return nil
		}
	}
	if s.sessions.n >= maxSessions {
		return reject.ClusterLimit("sessions")
	}
	if s.loginSetsForbiddenAttributes(c, &l) {
		return contract.ErrAttributesForbidden()
	}
	s.findSessionToReplace(c, &l)
	if l.old != 0 {
		if l.blob, err = s.inheritAttributes(c, &l, l.old); err != nil {
			return err
		}
	}
	bytes := sessionRecordBytes + len(l.blob) + len(c.UserAgent) + c.External.SizeVT()
	if err := s.checkMemoryGrowth(bytes); err != nil && !l.isByAdmin() {
		return err
	}
	s.findSessionToRevoke(c, &l)
	if err := s.enforceQuotas(c, &l); err != nil {
		return err
	}
	s.recordPasswordSuccess(c)
	slot := s.createLoginSession(c, &l)
	s.setSessionResult(slot, c.User, r)
	return nil
}

// parse performs the validation that does not depend on the state.
func (l *loginRequest) parse(c *fsmpb.CreateSession) *session.Error {
	roles, rolesErr := parseExternalRoles(c.External.GetRoles())
	claims, claimsErr := parseClaims(c.External.GetClaims())
	related, relationsErr := parseRelations(c)
	if err := cmp.Or(validateLogin(c), check.Within("external", cmp.Or(rolesErr, claimsErr)), relationsErr); err != nil {
		return err
	}
	related.claims = claims
	l.key, l.id = session.KeyHash(c.KeyHash), session.ID(c.Id)
	l.externalRoles = roles
	l.related = related
	copy(l.address[:], c.Address)
	setFlag(&l.flags, sessionRelated, related != sessionRelations{})
	setFlag(&l.flags, sessionNodeLocal, c.NodeOnly)
	if len(c.Replaces) > 0 {
		l.replaces = new(session.KeyHash(c.Replaces))
	}
	if c.Idempotency == nil {
		return nil
	}
	var err *session.Error
	l.idempotency, err = idempotency.ParseRequest(c.Idempotency)
	return err
}

// validateLogin checks the lengths of a login's fields, and their combinations.
func validateLogin(c *fsmpb.CreateSession) *session.Error {
	err := cmp.Or(
		check.KeyHash("key_hash", c.KeyHash),
		check.SessionID("id", c.Id),
		check.UserName("user", c.User),
		check.Address("address", c.Address),
		check.LenRange("policy", c.Policy, 0, session.MaxPolicyNameBytes),
		check.That("policy", c.Policy != "" || !c.External.GetGrantsPolicy(), "is required with external.grants_policy"),
		check.That("key_format", keyFormats.decode(c.KeyFormat) != "", "is unknown"),
		check.That("trusted", !c.Trusted || c.Caller != nil, "requires a caller"),
		check.That("trusted", !c.Trusted || (c.UserVersion == 0 && c.External == nil), "excludes user_version and external"),
		check.That("writes_local", !c.WritesLocal || c.AttributesLocal, "requires attributes_local"),
		check.OptionalLen("replaces", c.Replaces, len(session.KeyHash{})),
		check.OptionalLen("carried_digest", c.CarriedDigest, sha256.Size),
		check.OptionalSessionID("revoke_id", c.RevokeId),
	)
	if err == nil && c.External.GetProvider() != nil {
		return checkProviderLogin(c)
	}
	return err
}

// authorizeLogin checks that the user may log in, by a trusted login, an identity provider or a password.
func (s *state) authorizeLogin(c *fsmpb.CreateSession, l *loginRequest) (caller, *session.Error) {
	var by caller
	if c.Caller != nil {
		var err *session.Error
		if by, err = s.authorize(c.Caller, 0); err == nil && !by.mayActForOthers() {
			err = errMissingRole()
		}
		if err != nil {
			return by, err
		}
		l.writer = true
	}
	l.user = s.users.find(c.User)
	if c.External.GetProvider() != nil {
		l.roles, l.method = l.externalRoles, methodOIDC
		if l.user != 0 && s.users.at(l.user).isDisabled() {
			return by, contract.ErrUserDisabled()
		}
		return caller{user: l.user, roles: roleUser}, nil
	}
	if !c.Trusted {
		by, err := s.authorizePasswordLogin(l.user, c.UserVersion, c.External != nil)
		if c.PasswordOnly && l.user != 0 && s.users.at(l.user).factors != 0 {
			err = contract.ErrUserChanged()
		}
		if err == nil && !s.users.hasAccount(l.user) {
			by.roles = l.externalRoles
		}
		l.roles = by.roles
		l.method = passwordAuthMethod(c.External != nil)
		l.writer = l.writer || by.mayActForOthers()
		return by, err
	}
	l.roles, l.method = roleUser, methodService
	if !by.isAdmin() {
		l.method |= confinedToPolicy
	}
	if l.user == 0 {
		return by, nil
	}
	switch u := s.users.at(l.user); {
	case u.isDisabled():
		return by, contract.ErrUserDisabled()
	case isPrivileged(u.roles):
		return by, errTrustedLoginOfPrivilegedUser()
	}
	return by, nil
}

// authorizePasswordLogin admits a user whose password was verified. The account must be unchanged, or still absent,
// since the verification. An account with a local password cannot be verified externally.
func (s *state) authorizePasswordLogin(slot userSlot, verified uint64, external bool) (caller, *session.Error) {
	by := caller{user: slot, roles: roleUser}
	version := uint64(0)
	if s.users.hasAccount(slot) {
		u := s.users.at(slot)
		if u.isDisabled() || (external && u.password != 0) {
			return caller{}, contract.ErrUserChanged()
		}
		by.roles, version = u.roles, u.version
	}
	if version != verified || (version == 0 && !external) {
		return caller{}, contract.ErrUserChanged()
	}
	if external && s.users.applications[slot] != nil { // a directory user of the same name must not get its key
		return caller{}, contract.ErrWrongCredentials()
	}
	return by, nil
}

// choosePolicy selects the session's policy. Users choose among their own policies, and admins among all. For a trusted
// login, see mayActUnderPolicy.
func (s *state) choosePolicy(c *fsmpb.CreateSession, requester caller, l *loginRequest) *session.Error {
	userPolicies := s.users.policiesOf(l.user)
	if c.Policy == "" && len(userPolicies) > 0 {
		l.policy = userPolicies[0]
	} else if index, p := s.policies.find(cmp.Or(c.Policy, session.DefaultPolicyName)); p != nil {
		l.policy = index
	} else {
		return contract.ErrLoginPolicyUnknown()
	}
	name := s.policies.at(l.policy).Name
	switch {
	case c.External.GetGrantsPolicy():
	case c.Trusted:
		if !s.mayActUnderPolicy(requester, l.policy) {
			return contract.ErrServicePolicyForbidden(name)
		}
		return s.checkTrustedLogin(c, requester, l)
	case requester.isAdmin():
	case !s.policies.listAllows(userPolicies, l.policy),
		// A protocol's policy is open to all, so it must not replace the rules of the default policy at a site.
		len(userPolicies) == 0 && c.Audience != "" && name != session.DefaultPolicyName:
		return contract.ErrLoginPolicyForbidden()
	}
	return nil
}

// chooseSessionTimeoutsAndBinding validates the requested permanence, idle timeout and address binding.
func (s *state) chooseSessionTimeoutsAndBinding(
	c *fsmpb.CreateSession, requester caller, l *loginRequest,
) *session.Error {
	p := s.policies.at(l.policy)
	switch {
	case p.BindAddress == session.BindStrict && len(c.Address) == 0, c.BindAddress && l.address == ([16]byte{}):
		return errAddressRequired()
	case c.Permanent && c.IdleMs != nil:
		return session.Invalid("idle_timeout_s", "is not allowed for a permanent session")
	case c.Permanent && !p.PermanentAllowed:
		return errPermanentSessionForbidden()
	case c.Permanent:
		l.flags |= sessionPermanent
	}
	if c.BindAddress {
		l.flags |= sessionAddressBound
	}
	if c.IdleMs == nil {
		return nil
	}
	if err := checkIdleOverride("idle_timeout_s", *c.IdleMs); err != nil {
		return err
	}
	idle := time.Duration(*c.IdleMs) * time.Millisecond
	if !requester.maySetIdleTimeout(idle, &p.Policy) {
		return errIdleTimeoutForbidden()
	}
	l.flags |= sessionIdleOverride
	l.extras = optionalSessionFields{idleMS: *c.IdleMs, windowMS: p.SessionTouchWindow(idle).Milliseconds()}
	return nil
}

// maySetIdleTimeout reports whether the caller may set this per-session idle timeout.
func (c caller) maySetIdleTimeout(idle time.Duration, p *session.Policy) bool {
	isWithinPolicy := p.IdleTimeout == 0 || (idle != 0 && idle <= p.IdleTimeout)
	return isWithinPolicy || p.LongerIdleAllowed || c.mayActForOthers()
}

// replayLogin answers a repeated request with the session that the first one created, under the new key, and sets
// r.Repeated. It does nothing if the request is new or its session has ended.
func (s *state) replayLogin(l *loginRequest, address []byte, r *fsmpb.Result) *session.Error {
	first, found := s.idempotency.Get(l.idempotency)
	if !found {
		return nil
	}
	slot := s.sessions.order.Find(first.Seq)
	isOfOtherUser := slot != 0 && s.sessions.at(slot).user != l.user
	if first.Body != l.idempotency.Body || isOfOtherUser {
		return contract.ErrIdempotencyKeyReused()
	}
	if slot == 0 || !s.isActive(slot) {
		return nil
	}
	if l.method&methodService != 0 && s.sessions.at(slot).methods&(methodPassword|methodDirectory) != 0 {
		return contract.ErrIdempotencyKeyReused() // the service must not gain the user's later reauthentication
	}
	if !s.allowsAddress(slot, address) {
		// Otherwise the new key would be invalid at the caller's address, the first key would be lost, and the session would
		// record a use from a wrong address.
		return errLoginRetryFromOtherAddress()
	}
	s.sessions.replaceKey(slot, l.key)
	s.sessions.setOwnerNode(slot, l.flags&sessionNodeLocal) // the new key must be valid at the node that issues it
	// rotated keys in their grace period would resolve to the key that was just replaced
	s.sessions.dropKeysInGracePeriod(slot)
	s.sessions.renewKeyExpiry(slot)
	if l.method == methodDirectory && !s.users.hasAccount(l.user) {
		s.sessions.mutable(slot).roles = l.roles // the user's groups may have changed
	}
	s.sessions.setClaims(slot, l.related.claims)
	s.recordTouch(slot, false)
	s.setSessionResult(slot, "", r)
	r.Repeated = true
	return nil
}

// createLoginSession creates the session. The login has been validated.
func (s *state) createLoginSession(c *fsmpb.CreateSession, l *loginRequest) sessionSlot {
	if l.user == 0 {
		l.user = s.users.add(c.User)
	}
	rec := s.newSession(l.user, l.policy)
	rec.key, rec.id = l.key, l.id
	rec.address = l.address
	rec.roles, rec.methods = l.roles, l.method
	rec.flags = l.flags
	rec.attributes = s.arena.Put(l.blob)
	rec.agent = s.arena.Put([]byte(c.UserAgent))
	if l.flags&sessionNodeLocal != 0 {
		l.extras.node = s.sessions.ensureOwnerNodeIndex(s.Origin)
	}
	l.related.claims = s.sessions.withProviderSession(l.related.claims, c.External.GetProvider())
	l.extras.related = s.arena.Put(l.related.encode())
	if s.policies.at(l.policy).DeviceBound == session.DeviceRequire && !rec.isPermanent() {
		rec.flags |= sessionNeedsDevice
		l.extras.device.keyExpiryMS = s.ClockMS + contract.DeviceRegistrationTime.Milliseconds()
	}
	s.sessions.setOptionalFields(&rec, l.extras)
	slot := s.storeSession(rec)
	if rec.isFromProvider() {
		s.sessions.setKeyHistory(slot, &keyHistory{authMS: min(c.External.AuthMs, s.ClockMS)})
	}
	s.activity.CountLogin()
	s.retainSealKeys(l.blob)
	if l.idempotency != nil {
		s.idempotency.Put(l.idempotency, rec.seq)
	}
	return slot
}

// findSessionToReplace finds the session that the login replaces. Permanent sessions are API keys that coexist with the
// user's other sessions, so they neither replace nor are replaced.
func (s *state) findSessionToReplace(c *fsmpb.CreateSession, l *loginRequest) {
	if l.replaces == nil {
		return
	}
	l.old, _ = s.resolveSessionKey(*l.replaces, c.Address, c.ReplacesValidated)
	if l.old != 0 && (c.Permanent || s.sessions.at(l.old).isPermanent()) {
		l.old = 0
	}
}

// findSessionToRevoke finds the session that the user chose to revoke with this login.
func (s *state) findSessionToRevoke(c *fsmpb.CreateSession, l *loginRequest) {
	if len(c.RevokeId) == 0 {
		return
	}
	slot := s.findSessionServedByNode(s.Origin, session.ID(c.RevokeId))
	if slot == 0 || slot == l.old {
		return
	}
	rec := s.sessions.at(slot)
	isOutOfReach := l.method&confinedToPolicy != 0 && rec.policy != l.policy
	endsWithParent := l.old != 0 && rec.isDelegated() && s.sessions.parentOf(rec) == l.old
	if rec.user == l.user && !isOutOfReach && !endsWithParent {
		l.revokes = slot
	}
}

// removesSession reports whether the login removes the session regardless of limits.
func (l *loginRequest) removesSession(slot sessionSlot) bool {
	return slot != 0 && (slot == l.old || slot == l.revokes)
}

// inheritAttributes returns the new session's attributes: those of the replaced session, if it is anonymous or the same
// user's, overlaid with the login's. Sealed values are bound to their session, so the node reseals them and sends them
// with the login.
func (s *state) inheritAttributes(c *fsmpb.CreateSession, l *loginRequest, old sessionSlot) ([]byte, *session.Error) {
	rec := s.sessions.at(old)
	if !contract.LoginInheritsAttributesFrom(c.User, string(s.users.name(rec.user))) {
		return l.blob, nil
	}
	all, first := s.arena.Get(rec.attributes), c.Attributes
	keep := func(_ string, value []byte) bool { return seal.IsPlaintext(value) }
	from, to := s.policies.at(rec.policy), s.policies.at(l.policy)
	switch carries := LoginInheritsAttributes(from.AttributesWrite, to.AttributesWrite); {
	case carries && len(c.CarriedDigest) > 0 && [sha256.Size]byte(c.CarriedDigest) != digestInheritedAttributeBlob(all):
		return nil, errStaleState(OutdatedCarried) // otherwise an acknowledged patch would be lost
	case !carries || from.Attributes == session.AttributesLocal || to.Attributes == session.AttributesLocal:
		keep = func(name string, value []byte) bool { return seal.IsPlaintext(value) && isReservedAttribute(name) }
	default:
		first = slices.Concat(c.Carried, c.Attributes)
	}
	blob, err := s.buildInitialAttributeBlob(attrs.Blob(all).Filter(keep), first, attrs.SizeLimit(c.MaxAttributesBytes))
	return blob, withField("attributes", err)
}

// LoginPolicySettings are the policy settings that a node needs to propose a login. The command repeats them, and Apply
// rejects it if the policy has changed since, so stale values are harmless.
type LoginPolicySettings struct {
	Policy          string // its name
	KeyFormat       session.KeyFormat
	Attributes      session.AttributesLocation
	AttributesWrite session.AttributesWriter // for node-local attributes
}

// LoginPolicySettings returns the parameters for a user's login under the named policy; "" = the user's first policy.
func (m *Machine) LoginPolicySettings(user, policy string) LoginPolicySettings {
	return withReadLock(m, func(s *state) LoginPolicySettings {
		if policy == "" {
			if slot := s.users.find(user); slot != 0 {
				if userPolicies := s.arena.Get(s.users.at(slot).policies); len(userPolicies) > 0 {
					return loginPolicySettingsOf(s.policies.at(userPolicies[0]).Policy)
				}
			}
			policy = session.DefaultPolicyName
		}
		if _, p := s.policies.find(policy); p != nil {
			return loginPolicySettingsOf(p.Policy)
		}
		return loginPolicySettingsOf(contract.DefaultPolicy())
	})
}

func loginPolicySettingsOf(p session.Policy) LoginPolicySettings {
	return LoginPolicySettings{
		Policy: p.Name, KeyFormat: p.KeyFormat, Attributes: p.Attributes, AttributesWrite: p.AttributesWrite,
	}
}

// checkLoginPolicyUnchanged rejects a login that was prepared with stale LoginPolicySettings. The node retries it, so the
// client sees no error.
func (s *state) checkLoginPolicyUnchanged(c *fsmpb.CreateSession, l *loginRequest) *session.Error {
	p := s.policies.at(l.policy)
	local := p.Attributes == session.AttributesLocal
	switch {
	case keyFormats.decode(c.KeyFormat) != p.KeyFormat:
		return errStaleState(OutdatedPolicy)
	case c.AttributesLocal != local:
		return errStaleState(OutdatedPolicy)
	case local && slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !isReservedAttribute(a.Name) }):
		return session.Invalid("attributes", "are node-local under this policy, so the log must not carry them")
	}
	return nil
}

func isReservedAttribute(name string) bool {
	return strings.HasPrefix(name, contract.ReservedAttributePrefix)
}

func attributesLocation(local bool) session.AttributesLocation {
	if local {
		return session.AttributesLocal
	}
	return session.AttributesShared
}
