package fsm

import (
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// login is a CreateSession whose parts have been judged.
type login struct {
	key      session.KeyHash
	id       session.ID
	user     uint32 // slot; 0 = a shell is to be made
	policy   uint8
	roles    uint8
	outside  uint8 // roles that an authenticator outside gives
	method   uint8
	flags    uint8
	idem     *idempotencyKey
	writer   bool   // it may bring attributes, whatever its policy says
	blob     []byte // attributes
	own      extras
	related  relations
	replaces *session.KeyHash // the key of the session in whose place it comes

	old     uint32   // that session; 0 = there is none
	ends    uint32   // another session that its user has chosen to end; 0 = none
	address [16]byte // zero = unknown
}

// byAdmin reports whether no limit may reject the login: an admin must be able to free memory and sessions. API keys
// are not exempt.
func (l *login) byAdmin() bool { return l.roles&roleAdmin != 0 && l.flags&sessionPermanent == 0 }

type idempotencyKey struct{ scope, body [32]byte }

// idempotentLogin records which session a request created, so that a repeat creates no second one.
type idempotentLogin struct {
	body [32]byte
	seq  uint64
}

func (s *state) createSession(c *fsmpb.CreateSession, r *fsmpb.Result) *session.Error {
	var l login
	if !l.parse(c) || c.Attempt != nil && !s.validAttempt(c.Attempt) || c.NodeOnly && !validNode(s.origin) {
		return errMalformed()
	}
	s.findReplaced(c, &l) // now, because a spent key ends its session though nobody be logged in
	if len(c.UserAgent) > session.MaxUserAgentBytes {
		return errLimit("user_agent")
	}
	blob, err := s.firstAttributes(nil, c.Attributes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		return about("attributes", err)
	}
	l.blob = blob
	by, err := s.admit(c, &l)
	if err == nil {
		err = s.choosePolicy(c, by, &l)
	}
	if err == nil {
		err = s.chooseTimers(c, by, &l)
	}
	if err == nil && !l.writer && len(c.SubjectHash) > 0 {
		err = session.ErrIdentityByUser()
	}
	if err == nil {
		err = s.judgeTerms(c, &l)
	}
	if err == nil && (s.keyTaken(l.key) || s.findID(l.id) != 0) {
		err = errChanged("key_hash")
	}
	if err != nil {
		return err
	}
	if l.idem != nil {
		if err := s.repeat(&l, c.Address, r); err != nil {
			return err
		}
		if r.Repeated {
			s.passwordWasRight(c)
			return nil
		}
	}
	if s.sessions.n >= maxSessions {
		return errLimit("sessions")
	}
	if s.refusesAttributes(c, &l) {
		return session.ErrAttributesForbidden()
	}
	if s.findReplaced(c, &l); l.old != 0 {
		if l.blob, err = s.carryOver(c, &l, l.old); err != nil {
			return err
		}
	}
	if err := s.checkGrowth(sessionRecordBytes + len(l.blob) + len(c.UserAgent)); err != nil && !l.byAdmin() {
		return err
	}
	s.findEnded(c, &l)
	if err := s.enforceQuotas(c, &l); err != nil {
		return err
	}
	s.passwordWasRight(c)
	slot := s.logIn(c, &l)
	s.sessionResult(slot, c.User, r)
	return nil
}

// parse judges what does not depend on the state.
func (l *login) parse(c *fsmpb.CreateSession) bool {
	var key, id bool
	l.key, key = keyHash(c.KeyHash)
	l.id, id = sessionID(c.Id)
	if !key || !id || !validUserName(c.User) || !validAddress(c.Address) || len(c.Policy) > session.MaxPolicyNameBytes ||
		keyFormats.decode(c.KeyFormat) == "" {
		return false
	}
	if c.Trusted && (c.Caller == nil || c.UserVersion != 0 || c.External != nil) || c.WritesLocal && !c.AttributesLocal {
		return false
	}
	if c.External.GetGrantsPolicy() && c.Policy == "" {
		return false
	}
	var known bool
	if l.outside, known = outsideRoles(c.External.GetRoles()); !known {
		return false
	}
	if len(c.Replaces) > 0 {
		replaces, ok := keyHash(c.Replaces)
		if l.replaces = &replaces; !ok {
			return false
		}
	}
	if n := len(c.CarriedDigest); n != 0 && n != sha256.Size || !validExcept(c.RevokeId) {
		return false
	}
	var invalid string
	if l.related, invalid = parseRelations(c); invalid != "" {
		return false
	}
	l.flags |= sessionRelated * bit(l.related != relations{})
	copy(l.address[:], c.Address)
	if c.NodeOnly {
		l.flags |= sessionOwned
	}
	if c.Idempotency == nil {
		return true
	}
	l.idem = &idempotencyKey{}
	return len(c.Idempotency.ScopeHash) == copy(l.idem.scope[:], c.Idempotency.ScopeHash) &&
		len(c.Idempotency.ScopeHash) == 32 &&
		len(c.Idempotency.BodyHash) == copy(l.idem.body[:], c.Idempotency.BodyHash) &&
		len(c.Idempotency.BodyHash) == 32
}

// admit judges whether the user may be logged in: by the one who vouches, or by the password that was verified.
func (s *state) admit(c *fsmpb.CreateSession, l *login) (caller, *session.Error) {
	var by caller
	if c.Caller != nil {
		var err *session.Error
		if by, err = s.judge(c.Caller, 0); err == nil && !by.mayActForOthers() {
			err = errRole()
		}
		if err != nil {
			return by, err
		}
		l.writer = true
	}
	l.user = s.findUser(c.User)
	if !c.Trusted {
		by, err := s.admitVerified(l.user, c.UserVersion, c.External != nil)
		if err == nil && !s.hasAccount(l.user) {
			by.roles = l.outside
		}
		l.roles, l.method, l.writer = by.roles, methodVerified(c.External != nil), l.writer || by.mayActForOthers()
		return by, err
	}
	l.roles, l.method = roleUser, methodService
	if l.user == 0 {
		return by, nil
	}
	switch u := s.users.recs.At(l.user); {
	case u.disabled():
		return by, session.ErrUserDisabled()
	case u.roles&(roleService|roleAdmin) != 0:
		return by, session.ErrVouchForPowerful()
	}
	return by, nil
}

// admitVerified judges a user whose password was verified: its account must be the one that was verified against, or as
// absent as then. The password of an account that has one is nobody else's to verify.
func (s *state) admitVerified(slot uint32, verified uint64, outside bool) (caller, *session.Error) {
	by := caller{user: slot, roles: roleUser}
	version := uint64(0)
	if s.hasAccount(slot) {
		u := s.users.recs.At(slot)
		if u.disabled() || outside && u.password != 0 {
			return caller{}, session.ErrUserChanged()
		}
		by.roles, version = u.roles, u.version
	}
	if version != verified || version == 0 && !outside {
		return caller{}, session.ErrUserChanged()
	}
	return by, nil
}

// choosePolicy finds the session's policy. A user chooses among its own, services and admins among all.
func (s *state) choosePolicy(c *fsmpb.CreateSession, by caller, l *login) *session.Error {
	var own []byte
	if l.user != 0 {
		own = s.arena.Get(s.users.recs.At(l.user).policies)
	}
	name := c.Policy
	if name == "" {
		if len(own) > 0 {
			l.policy = own[0]
			return nil
		}
		name = session.DefaultPolicyName
	}
	index, p := s.policies.find(name)
	if p == nil {
		return session.ErrLoginPolicyUnknown()
	}
	l.policy = index
	allowed := by.mayActForOthers() || c.External.GetGrantsPolicy() || len(own) == 0 && session.IsOpenPolicy(name)
	for _, i := range own {
		allowed = allowed || i == index
	}
	if !allowed {
		return session.ErrLoginPolicyForbidden()
	}
	return nil
}

// chooseTimers judges whether the session may be permanent, have an idle timeout of its own, and be bound to its
// address.
func (s *state) chooseTimers(c *fsmpb.CreateSession, by caller, l *login) *session.Error {
	p := s.policies.byIndex[l.policy]
	switch {
	case p.BindAddress == session.BindStrict && len(c.Address) == 0, c.BindAddress && l.address == ([16]byte{}):
		return session.ErrAddressNeeded()
	case c.Permanent && c.IdleMs != nil:
		return errInvalid("idle_timeout_s")
	case c.Permanent && !p.PermanentAllowed:
		return session.ErrPermanentForbidden()
	case c.Permanent:
		l.flags |= sessionPermanent
	}
	if c.BindAddress {
		l.flags |= sessionBound
	}
	if c.IdleMs == nil {
		return nil
	}
	own, ok := ownIdle(*c.IdleMs)
	if !ok {
		return errInvalid("idle_timeout_s")
	}
	if !by.mayHaveIdle(own, &p.Policy) {
		return session.ErrIdleForbidden()
	}
	l.flags |= sessionOwnIdle
	l.own = extras{idleMS: *c.IdleMs, windowMS: p.OwnTouchWindow(own).Milliseconds()}
	return nil
}

// mayHaveIdle tells whether the caller may give a session an idle timeout of its own.
func (c caller) mayHaveIdle(own time.Duration, p *session.Policy) bool {
	return p.LongerIdleAllowed || p.IdleTimeout == 0 || own != 0 && own <= p.IdleTimeout || c.mayActForOthers()
}

// repeat answers a repeated request with the session that the first one created, under the new key, and sets
// r.Repeated. It does nothing if the request is new or its session has ended.
func (s *state) repeat(l *login, address []byte, r *fsmpb.Result) *session.Error {
	first := s.idem.Get(l.idem.scope, s.clock)
	if first == nil {
		return nil
	}
	rec := first.Value
	slot := s.sessions.order.Find(rec.seq)
	if rec.body != l.idem.body || slot != 0 && s.sessions.recs.At(slot).user != l.user {
		return session.ErrRequestMismatch()
	}
	if slot == 0 || !s.alive(slot) {
		return nil
	}
	if !s.bound(slot, address) {
		// The new key would open nothing where it is handed out, the first one would open nothing any more, and the session
		// would have been used from a wrong address.
		return session.ErrRequestElsewhere()
	}
	s.rekey(slot, l.key)
	s.passTo(slot, l.flags&sessionOwned) // the new key is good where it is handed out
	s.forgetKeysInGrace(slot)            // they led to the key that has just ended
	s.renewKeyEnd(slot)
	if l.method == methodDirectory && !s.hasAccount(l.user) {
		s.mutSession(slot).roles = l.roles // its groups may have changed since
	}
	s.use(slot, false)
	s.sessionResult(slot, "", r)
	r.Repeated = true
	return nil
}

// logIn makes the session. Everything has been judged.
func (s *state) logIn(c *fsmpb.CreateSession, l *login) uint32 {
	if l.user == 0 {
		l.user = s.addUser(c.User)
	}
	rec := s.newSession(l.user, l.policy)
	rec.key, rec.id, rec.address = l.key, l.id, l.address
	rec.roles, rec.methods, rec.flags = l.roles, l.method, l.flags
	rec.attributes, rec.agent = s.arena.Put(l.blob), s.arena.Put([]byte(c.UserAgent))
	if l.flags&sessionOwned != 0 {
		l.own.node = s.nodeNumber(s.origin)
	}
	l.own.related = s.arena.Put(l.related.encode())
	if s.policies.byIndex[l.policy].DeviceBound == session.DeviceRequire && !rec.permanent() {
		rec.flags |= sessionOfDevice
		l.own.device.keyEndMS = s.clock + session.DeviceRegistrationTime.Milliseconds()
	}
	s.setExtras(&rec, l.own)
	slot := s.placeSession(rec)
	s.activity.now().logins++
	s.countSealed(l.blob, 1)
	if l.idem != nil {
		s.rememberLogin(l.idem, rec.seq)
	}
	return slot
}

// rememberLogin lets repetitions find the session. A record whose session has ended keeps its age.
func (s *state) rememberLogin(key *idempotencyKey, seq uint64) {
	if s.idem.Get(key.scope, s.clock) != nil {
		s.idem.Update(key.scope).Value.seq = seq
		return
	}
	s.idem.Put(ttlmap.Entry[idempotentLogin]{
		Key: key.scope, Value: idempotentLogin{key.body, seq}, ExpiryMS: s.clock + session.IdempotencyLifetime.Milliseconds(),
	}, session.MaxIdempotencyRecords)
}

// findReplaced finds the session in whose place the log-in comes. Permanent sessions are API keys beside the user's
// other sessions: a permanent log-in replaces none of those, and no log-in replaces a permanent session.
func (s *state) findReplaced(c *fsmpb.CreateSession, l *login) {
	if l.replaces == nil {
		return
	}
	l.old, _ = s.present(*l.replaces, c.Address, c.ReplacesValidated)
	if c.Permanent || l.old != 0 && s.sessions.recs.At(l.old).permanent() {
		l.old = 0
	}
}

// findEnded finds the session that ends with the log-in by its user's choice.
func (s *state) findEnded(c *fsmpb.CreateSession, l *login) {
	id, ok := sessionID(c.RevokeId)
	if !ok {
		return
	}
	slot := s.serves(s.origin, id)
	if slot == 0 || slot == l.old || s.sessions.recs.At(slot).user != l.user {
		return
	}
	if rec := s.sessions.recs.At(slot); l.old != 0 && rec.ofProgram() && s.parentOf(rec) == l.old {
		return // it ends with its parent
	}
	l.ends = slot
}

// leaving reports whether the log-in ends a session whatever the limits say.
func (l *login) leaving(slot uint32) bool { return slot != 0 && (slot == l.old || slot == l.ends) }

// carryOver gives the attributes of the new session: those of the same user's or a visitor's session before, and over
// them the log-in's own. What is sealed opens in its own session only: the node seals it anew for this one and sends it
// with the log-in.
func (s *state) carryOver(c *fsmpb.CreateSession, l *login, old uint32) ([]byte, *session.Error) {
	rec := s.sessions.recs.At(old)
	if !session.TakesAlong(c.User, string(s.userName(rec.user))) {
		return l.blob, nil
	}
	all, first := s.arena.Get(rec.attributes), c.Attributes
	keep := func(_ string, value []byte) bool { return inTheOpen(value) }
	from, to := s.policies.byIndex[rec.policy], s.policies.byIndex[l.policy]
	switch carries := CarriesAttributes(from.AttributesWrite, to.AttributesWrite); {
	case carries && len(c.CarriedDigest) > 0 && [sha256.Size]byte(c.CarriedDigest) != digestOfCarried(all):
		return nil, errOutdated(OutdatedCarried) // or a patch that has been acknowledged would be lost
	case !carries || from.Attributes == session.AttributesLocal || to.Attributes == session.AttributesLocal:
		keep = func(name string, value []byte) bool { return inTheOpen(value) && isReserved(name) }
	default:
		first = slices.Concat(c.Carried, c.Attributes)
	}
	blob, err := s.firstAttributes(filterAttributes(all, keep), first, attributeQuota(c.MaxAttributesBytes))
	return blob, about("attributes", err)
}

// LoginTerms are what a node needs to know of a policy before it writes a log-in. The command says what the node knew,
// and apply refuses it where the policy says something else by then, so an answer that is out of date does no harm.
type LoginTerms struct {
	Policy          string // its name
	KeyFormat       session.KeyFormat
	Attributes      session.AttributesPlace
	AttributesWrite session.AttributesWriter // for what stays in the node's memory
}

// LoginTerms tells under which terms the user logs in to the named policy; "" = its first one.
func (m *Machine) LoginTerms(user, policy string) LoginTerms {
	return reading(m, func(s *state) LoginTerms {
		if policy == "" {
			if slot := s.findUser(user); slot != 0 {
				if own := s.arena.Get(s.users.recs.At(slot).policies); len(own) > 0 {
					return termsOf(s.policies.byIndex[own[0]].Policy)
				}
			}
			policy = session.DefaultPolicyName
		}
		if _, p := s.policies.find(policy); p != nil {
			return termsOf(p.Policy)
		}
		return termsOf(session.DefaultPolicy())
	})
}

func termsOf(p session.Policy) LoginTerms {
	return LoginTerms{Policy: p.Name, KeyFormat: p.KeyFormat, Attributes: p.Attributes, AttributesWrite: p.AttributesWrite}
}

// judgeTerms refuses a log-in whose node knew other terms than the policy's. Nobody is turned away by that: it comes
// again.
func (s *state) judgeTerms(c *fsmpb.CreateSession, l *login) *session.Error {
	p := s.policies.byIndex[l.policy]
	local := p.Attributes == session.AttributesLocal
	switch {
	case keyFormats.decode(c.KeyFormat) != p.KeyFormat:
		return errOutdated(OutdatedPolicy)
	case c.AttributesLocal != local:
		return errOutdated(OutdatedPolicy)
	case local && slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !isReserved(a.Name) }):
		return errInvalid("attributes")
	}
	return nil
}

func isReserved(name string) bool { return strings.HasPrefix(name, session.ReservedAttributePrefix) }

func attributesPlace(local bool) session.AttributesPlace {
	if local {
		return session.AttributesLocal
	}
	return session.AttributesShared
}
