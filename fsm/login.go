package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/idempotency"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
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
	attributes    attrs.Blob
	optional      optionalFields
	relations     sessionRelations
	pin           session.Pin      // zero unless an identity provider has authenticated the user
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
	blob, err := s.initialAttributes(nil, c.Attributes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("attributes", err)
	}
	l.attributes = blob
	by, err := s.authorizeLogin(c, &l)
	if err == nil {
		err = s.choosePolicy(c, by, &l)
	}
	if err == nil {
		err = s.checkProviderSecondFactor(c, &l)
	}
	if err == nil {
		err = s.applyLoginOptions(c, by, &l)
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
		if err := s.replayLogin(c, &l, r); err != nil {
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
	if l.user == 0 && !s.users.hasRoomFor(1) {
		return errTooManyUsers()
	}
	if s.loginSetsForbiddenAttributes(c, &l) {
		return contract.ErrAttributesForbidden()
	}
	s.findSessionToReplace(c, &l)
	if l.old != 0 {
		if l.attributes, err = s.inheritAttributes(c, &l, l.old); err != nil {
			return err
		}
	}
	if err := s.checkLoginGrowth(c, &l); err != nil && !l.isByAdmin() {
		return err
	}
	kib := sessionChargeKiB(len(l.attributes) + len(c.UserAgent) + len(c.External.GetProvider().GetTokens()))
	growth := userGrowth{user: l.user, policy: l.policy, permanent: l.flags&sessionPermanent != 0, kib: kib}
	victims, err := s.planQuotaEviction(growth)
	if err != nil && !l.isByAdmin() {
		return err
	}
	s.findSessionToRevoke(c, &l)
	if err := s.enforceLimits(c, &l); err != nil {
		return err
	}
	s.recordPasswordSuccess(c)
	slot := s.createLoginSession(c, &l)
	if len(victims) > 0 {
		s.events.setLoginActor(c, l.id)
		s.evictAtUserQuota(victims)
	}
	if l.method == methodOIDC && c.External.SharesTokens {
		s.events.setLoginActor(c, l.id)
		s.shareTokensOfLogin(slot, c.External.Provider)
	}
	s.setSessionResult(slot, c.User, r)
	return nil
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
		return caller{user: l.user, roles: roleUser}, s.checkPin(l.user, l.pin)
	}
	if !c.Trusted {
		by, err := s.authorizePasswordLogin(l.user, c.UserVersion, c.External != nil)
		if c.PasswordOnly && l.user != 0 && s.users.at(l.user).secondFactors != 0 {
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
	case u.hasPin():
		return by, errPinnedUser()
	case isPrivileged(u.roles):
		return by, errTrustedLoginOfPrivilegedUser()
	}
	return by, nil
}

// createLoginSession creates the session. The login has been validated.
func (s *state) createLoginSession(c *fsmpb.CreateSession, l *loginRequest) sessionSlot {
	if l.user == 0 {
		l.user = s.users.add(c.User)
	}
	if l.pin != (session.Pin{}) && !s.users.hasPin(l.user) {
		s.createPinnedAccount(l.user, l.pin)
	}
	rec := s.newSession(l.user, l.policy)
	rec.key, rec.id = l.key, l.id
	rec.address = l.address
	rec.roles, rec.methods = l.roles, l.method
	setFlag(&rec.methods, withSecondFactor, c.SecondFactor)
	rec.flags = l.flags
	rec.attributes = s.arena.Put(l.attributes)
	rec.userAgent = s.arena.Put([]byte(c.UserAgent))
	if l.flags&sessionNodeLocal != 0 {
		l.optional.node = s.sessions.ensureOwnerNodeIndex(s.Origin)
	}
	l.relations.claims = s.sessions.withProviderSession(l.relations.claims, c.External.GetProvider())
	l.optional.relations = s.arena.Put(l.relations.encode())
	if s.policies.at(l.policy).DeviceBound == session.DeviceRequire && !rec.isPermanent() {
		rec.flags |= sessionNeedsDevice
		l.optional.device.keyExpiryMS = s.ClockMS + contract.DeviceRegistrationTime.Milliseconds()
	}
	s.sessions.setOptionalFields(&rec, l.optional)
	slot := s.storeSession(rec)
	if rec.isFromProvider() {
		s.sessions.setKeyHistory(slot, &keyHistory{authMS: min(c.External.AuthMs, s.ClockMS)})
	}
	if c.External != nil {
		s.confirmSiteKeys(l.user, l.relations.claims)
	}
	if l.method == methodDirectory {
		s.seenUsers.Add(c.User)
	}
	s.activity.CountLogin()
	s.retainSealKeys(l.attributes)
	if l.idempotency != nil {
		s.idempotency.Put(l.idempotency, rec.seq)
	}
	return slot
}

// errProviderIdentityForbidden rejects a regular user that specifies an Identity.
func errProviderIdentityForbidden() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "identity",
		Message: "only services and admins may specify a user's identity at an identity provider"}
}

// checkLoginGrowth returns an error if the memory that a login adds is not available.
func (s *state) checkLoginGrowth(c *fsmpb.CreateSession, l *loginRequest) *session.Error {
	bytes := budget.SessionRecordBytes + len(l.attributes) + len(c.UserAgent) + c.External.SizeVT()
	bytes += s.pinGrowthBytes(c, l)
	if l.user == 0 {
		bytes += budget.UserRecordBytes + int(mem.BlobSize(len(c.User)))
	}
	if l.method&confinedToPolicy != 0 {
		return s.checkServiceGrowth(l.policy, c.User, bytes)
	}
	return s.checkUserGrowth(l.user, bytes)
}
