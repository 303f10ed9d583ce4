package sessions

import (
	"context"
	"io"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// LoginService creates sessions.
type LoginService struct {
	core        *core.Core
	fsm         *fsm.Machine
	log         core.Log
	sealing     *sealing.Keyring
	authorizer  *access.Authorizer
	keys        *access.Keys
	passwords   *authn.Passwords
	throttle    *authn.Throttle
	responses   *responder
	credentials *credentialSealer
	local       *localAttributes
	limits      contract.AttributeLimits
	owner       string
	random      io.Reader
	logins      *prometheus.CounterVec

	providerPrefixes []string
	tokenSharing     *fairqueue.Semaphore // by user
}

// Login creates a session and returns its key. The user is authenticated by password or digest; for a trusted or
// anonymous login the caller needs role service or admin instead. The session of a key that comes with the call is
// replaced, as described at session.Login. A retry with the same IdempotencyKey creates no second session.
//
// Errors: CodeUnauthenticated (wrong or incomplete credentials), CodeForbidden, CodeInvalid, CodeTooLarge, CodeConflict
// (the user changed concurrently; retry), CodeIdempotencyMismatch, CodeThrottled (too many wrong passwords),
// CodeSessionLimit.
func (s *LoginService) Login(ctx context.Context, c contract.Call, l session.Login) (session.IssuedSession, error) {
	issued, err := s.login(ctx, c, l)
	if !authn.IsSecondFactorOutstanding(err) {
		s.logins.WithLabelValues(loginOutcome(err)).Inc()
	}
	return issued, err
}

func (s *LoginService) login(ctx context.Context, c contract.Call, l session.Login) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	superseded := s.keys.SupersededAtArrival(ctx, c)
	l, err := contract.NormalizeLogin(l, s.limits)
	if err != nil {
		return session.IssuedSession{}, err
	}
	original := l // copy before the connection's address is added: a retry may come from another one
	create := s.createCommand(c, l)
	proof, err := s.authenticateLogin(ctx, c, &l, create)
	if err != nil {
		return session.IssuedSession{}, err
	}
	initial := initialAttributes{
		plain: l.Attributes, reserved: s.applyRememberMe(c, l, create), sealed: l.Sealed, wantsSealed: len(l.Sealed) > 0,
	}
	create.Replaces, err = s.replacedKeyHash(ctx, c, l)
	if err == nil && !l.Trusted && suppliesData(l) { // a service may supply it even if the user may not
		create.Caller, initial.invalidCallerKey, err = s.supplyingService(ctx, c, l.User)
	}
	if err != nil {
		s.throttle.Refund(ctx, create.Attempt)
		return session.IssuedSession{}, proof.checked.WrapError(err)
	}
	create.ReplacesValidated = len(create.Replaces) > 0 && !superseded.Target(c)
	create.Address = core.EncodeAddress(l.ClientAddress)
	create.Idempotency = encodeIdempotencyKey(proof.subject, original)
	issued, err := s.createSession(ctx, create, initial)
	if err != nil {
		return session.IssuedSession{}, proof.checked.WrapError(err)
	}
	if !l.Trusted && l.Digest == nil && l.Provider == nil {
		s.passwords.Rehash(ctx, l.Password, proof.checked)
		issued.RecoveryCodes = proof.checked.RecoveryCodes
	}
	return issued, nil
}

// createCommand returns the command for a normalized login, with the fields that need no authentication.
func (s *LoginService) createCommand(c contract.Call, l session.Login) *fsmpb.CreateSession {
	create := &fsmpb.CreateSession{
		User: l.User, Policy: l.Policy, UserAgent: l.UserAgent, Permanent: l.Permanent,
		BindAddress: l.BindAddress, MaxAttributesBytes: attributeQuota(s.limits), NodeOnly: s.owner != "",
		Label: l.Label, Audience: string(loginAudience(c, l)),
	}
	if l.Identity != nil {
		create.SubjectHash = encodeIdentityHash(contract.SubjectHash(*l.Identity))
		create.SidHash = encodeIdentityHash(contract.SIDHash(*l.Identity))
	}
	if !l.Revokes.IsZero() {
		create.RevokeId = l.Revokes[:]
	}
	if l.IdleTimeout != nil {
		create.IdleMs = new(l.IdleTimeout.Milliseconds())
	}
	return create
}

// suppliesData reports whether a login has attributes, or an identity that no identity provider has asserted.
func suppliesData(l session.Login) bool {
	claimsIdentity := l.Identity != nil && l.Provider == nil
	return len(l.Attributes) > 0 || len(l.Sealed) > 0 || claimsIdentity
}

// loginAudience returns the audience of a site or of the console that a login gives its session, or "" if the policy
// determines it.
func loginAudience(c contract.Call, l session.Login) session.Audience {
	switch {
	case l.Site != "":
		return session.SiteAudience(l.Site)
	case c.Audience.IsBrowser() && !l.Permanent:
		return c.Audience
	}
	return ""
}

// loginProof is the result of authenticating a login.
type loginProof struct {
	subject string               // identifies the caller
	service string               // name of the service that requested a trusted login; "" = none, or the operator
	checked authn.PasswordResult // zero for a trusted login
}

// authenticateLogin checks that the user may log in, records the result in create and returns it.
func (s *LoginService) authenticateLogin(
	ctx context.Context, c contract.Call, l *session.Login, create *fsmpb.CreateSession,
) (loginProof, error) {
	if l.Trusted {
		proof, err := s.authorizeTrustedLogin(ctx, c, create)
		if err == nil && l.Anonymous {
			create.User, err = s.newAnonymousUser(proof.service, *l)
		}
		return proof, err
	}
	var service string
	if c.Subject != nil || l.ClientAddress.IsValid() || l.UserAgent != "" {
		p, err := s.authorizeActingForClient(ctx, c)
		if err != nil {
			return loginProof{}, err
		}
		service = p.Session().User
	} else {
		l.ClientAddress, create.UserAgent = c.Address, contract.TruncateUserAgent(c.UserAgent)
	}
	if l.Provider != nil {
		create.External = s.providerLogin(l)
		create.SecondFactor = l.Provider.SecondFactor
		return loginProof{}, nil
	}
	if err := s.log.CheckSpace(); err != nil { // or the attempts of futile logins would use up the space for logouts
		return loginProof{}, err
	}
	check := authn.PasswordCheck{
		User: l.User, Password: l.Password, Digest: l.Digest, Address: authn.ThrottledAddress(c, l.ClientAddress),
		Service: service, Proof: l.SecondFactor, Policy: l.Policy, Audience: c.Audience,
	}
	return s.verifyPassword(ctx, check, create)
}

// authorizeActingForClient checks that the caller may supply the client's key, address or user agent. Only services and
// admins may.
func (s *LoginService) authorizeActingForClient(ctx context.Context, c contract.Call) (*access.Principal, error) {
	forbidden := errClientInfoOverrideForbidden()
	if c.Subject != nil {
		forbidden = access.ErrOtherKeyForbidden()
	}
	if c.Key.IsZero() && !c.Operator {
		return nil, forbidden
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeActForUsers)
	if session.CodeOf(err) == session.CodeForbidden {
		return nil, forbidden
	}
	return p, err
}

// replacedKeyHash returns the key hash of the session that a login replaces, or nil. The state machine validates it. A
// service's own key only authenticates the service and replaces nothing.
func (s *LoginService) replacedKeyHash(ctx context.Context, c contract.Call, l session.Login) ([]byte, error) {
	key := c.Key
	switch {
	case c.Subject != nil:
		key = c.Subject.Key
	case l.Trusted || key.IsZero():
		return nil, nil
	default:
		caller, ok := s.keys.Session(key)
		if ok && caller.User != l.User && (c.Operator || access.Scopes(&c, &caller).Has(contract.ScopeActForUsers)) {
			return nil, nil
		}
	}
	if known, err := s.keys.AdmitTarget(ctx, c); err != nil || !known {
		return nil, err
	}
	hash := key.Hash()
	return hash[:], nil
}

// supplyingService returns the identity of a service that logs a user in with the user's password and supplies
// attributes. It returns nil if there is no such service; the state machine then applies the user's own permissions.
// invalidKey reports that the caller's key is invalid: it may be the user's previous key or a service's.
func (s *LoginService) supplyingService(
	ctx context.Context, c contract.Call, user string,
) (a *fsmpb.Caller, invalidKey bool, err error) {
	if c.Key.IsZero() && !c.Operator {
		return nil, false, nil
	}
	p, err := s.authorizer.AuthorizeWrite(ctx, c, contract.ScopeActForUsers)
	switch session.CodeOf(err) {
	case "":
	case session.CodeUnauthenticated:
		return nil, true, nil
	case session.CodeForbidden:
		return nil, false, nil
	default:
		return nil, false, err
	}
	if p.Session().User == user { // the user's own permissions apply
		return nil, false, nil
	}
	return p.Caller(contract.ScopeActForUsers), false, nil
}

// encodeIdempotencyKey returns the log form of an Idempotency-Key.
func encodeIdempotencyKey(subject string, l session.Login) *fsmpb.Idempotency {
	h, ok := contract.HashLogin(l, subject)
	if !ok {
		return nil
	}
	return &fsmpb.Idempotency{ScopeHash: h.Scope[:], BodyHash: h.Body[:]}
}

// errClientInfoOverrideForbidden rejects a regular user that specifies the client's address or user agent.
func errClientInfoOverrideForbidden() *session.Error {
	return session.Invalid(
		"client_ip",
		"only services and admins may set client_ip and user_agent: send a service's key in Authorization, or omit them",
	)
}
