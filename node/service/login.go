package service

import (
	"context"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Login creates a session and returns its key. The user is authenticated by password or digest; for a trusted or
// anonymous login the caller needs role service or admin instead. The session of a key that comes with the call is
// replaced, as described at session.Login. A retry with the same IdempotencyKey creates no second session.
//
// Errors: CodeUnauthenticated (wrong or incomplete credentials), CodeForbidden, CodeInvalid, CodeTooLarge, CodeConflict
// (the user changed concurrently; retry), CodeIdempotencyMismatch, CodeThrottled (too many wrong passwords),
// CodeSessionLimit.
func (s *Service) Login(ctx context.Context, c contract.Call, l session.Login) (session.IssuedSession, error) {
	issued, err := s.login(ctx, c, l)
	if !isSecondFactorOutstanding(err) {
		s.metrics.countLogin(err)
	}
	return issued, err
}

func (s *Service) login(ctx context.Context, c contract.Call, l session.Login) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	superseded := s.checkSupersededKeys(ctx, c)
	l, err := contract.NormalizeLogin(l, s.config.Attributes)
	if err != nil {
		return session.IssuedSession{}, err
	}
	original := l // copy before the connection's address is added: a retry may come from another one
	create := &fsmpb.CreateSession{
		User: l.User, Policy: l.Policy, UserAgent: l.UserAgent, Permanent: l.Permanent,
		BindAddress: l.BindAddress, MaxAttributesBytes: s.attributeQuota(), NodeOnly: s.config.Owner != "",
		Label: l.Label, Audience: string(loginAudience(c, l)),
	}
	if i := l.Identity; i != nil {
		create.SubjectHash, create.SidHash = identityHashBytesOrNil(contract.SubjectHash(*i)),
			identityHashBytesOrNil(contract.SIDHash(*i))
	}
	if !l.Revokes.IsZero() {
		create.RevokeId = l.Revokes[:]
	}
	if l.IdleTimeout != nil {
		create.IdleMs = ptr(l.IdleTimeout.Milliseconds())
	}
	proof, err := s.authenticateLogin(ctx, c, &l, create)
	if err != nil {
		return session.IssuedSession{}, err
	}
	initial := initialAttributes{
		plain: l.Attributes, reserved: s.applyRememberMe(c, l, create), sealed: l.Sealed, wantsSealed: len(l.Sealed) > 0,
	}
	// A service may supply attributes or an identity even if the user may not.
	imports := len(l.Attributes)+len(l.Sealed) > 0 || l.Identity != nil && l.Provider == nil
	if create.Replaces, err = s.keyHashOfReplacedSession(ctx, c, l); err == nil && !l.Trusted && imports {
		create.Caller, initial.invalidCallerKey, err = s.serviceSupplyingLoginAttributes(ctx, c, l.User)
	}
	if err != nil {
		s.refundUnusedLoginAttempt(ctx, create.Attempt)
		return session.IssuedSession{}, err
	}
	create.ReplacesValidated = len(create.Replaces) > 0 && !superseded.isTargetSuperseded(c)
	create.Address = addressBytes(l.ClientAddress)
	create.Idempotency = encodeIdempotencyKey(proof.subject, original)
	issued, err := s.createSession(ctx, create, initial)
	if err == nil && !l.Trusted && l.Digest == nil && l.Provider == nil {
		s.rehashIfNeeded(ctx, l.Password, proof.checked)
		issued.RecoveryCodes = proof.checked.recoveryCodes
	}
	return issued, err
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

// authenticateLogin checks that the user may log in, records the result in create and returns it.
func (s *Service) authenticateLogin(
	ctx context.Context,
	c contract.Call,
	l *session.Login,
	create *fsmpb.CreateSession,
) (loginAuthResult, error) {
	if l.Trusted {
		proof, err := s.authorizeTrustedLogin(ctx, c, create)
		if err == nil && l.Anonymous {
			create.User, err = s.newAnonymousUser(proof.service, *l)
		}
		return proof, err
	}
	if c.Subject != nil || l.ClientAddress.IsValid() || l.UserAgent != "" {
		if err := s.authorizeActingForClient(ctx, c); err != nil {
			return loginAuthResult{}, err
		}
	} else {
		l.ClientAddress, create.UserAgent = c.Address, contract.TruncateUserAgent(c.UserAgent)
	}
	if l.Provider != nil {
		create.External = s.providerLogin(l)
		return loginAuthResult{}, nil
	}
	return s.verifyLoginPassword(ctx, c, *l, create)
}

// authorizeTrustedLogin authorizes a trusted login, in which a service asserts the user's identity.
func (s *Service) authorizeTrustedLogin(
	ctx context.Context, c contract.Call, create *fsmpb.CreateSession,
) (loginAuthResult, error) {
	if c.Key.IsZero() && !c.Operator {
		return loginAuthResult{}, errPasswordMissing()
	}
	p, err := s.authorizeWrite(ctx, c, contract.ScopeActForUsers)
	if err != nil {
		return loginAuthResult{}, err
	}
	if create.User != "" && !p.call.Operator && !slices.Contains(p.record.Roles, session.RoleAdmin) {
		if err := s.requireNoDirectoryRoles(ctx, create.User); err != nil {
			return loginAuthResult{}, err
		}
	}
	create.Trusted, create.Caller = true, p.toCallerProto(contract.ScopeActForUsers)
	return loginAuthResult{subject: "service " + p.record.User, service: p.record.User}, nil
}

// requireNoDirectoryRoles rejects a user whose roles a directory determines. The directory reveals them only with the
// user's password, so any such user may be an admin.
func (s *Service) requireNoDirectoryRoles(ctx context.Context, user string) error {
	if !slices.ContainsFunc(s.config.Authenticators, auth.Authenticator.GrantsRoles) {
		return nil
	}
	if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
		return contract.AsError("read", err)
	}
	if _, hasAccount := s.lookupAccount(user); !hasAccount {
		return errTrustedLoginWithoutAccount()
	}
	return nil
}

// newAnonymousUser returns the internal user name for a service's anonymous session. A retried request gets the same
// name.
func (s *Service) newAnonymousUser(service string, l session.Login) (string, error) {
	id, err := contract.NewID(s.config.Random)
	if err != nil {
		return "", contract.ErrInternal("generate anonymous user name", err)
	}
	if h, repeatable := contract.HashLogin(l, "service "+service); repeatable {
		copy(id[:], h.Scope[:])
	}
	return username.AnonymousOwner(service, id)
}

// authorizeActingForClient checks that the caller may supply the client's key, address or user agent. Only services and
// admins may.
func (s *Service) authorizeActingForClient(ctx context.Context, c contract.Call) error {
	forbidden := errClientInfoOverrideForbidden()
	if c.Subject != nil {
		forbidden = errCheckOtherKeyForbidden()
	}
	if c.Key.IsZero() && !c.Operator {
		return forbidden
	}
	_, err := s.authenticateAs(ctx, c, contract.ScopeActForUsers)
	if session.CodeOf(err) == session.CodeForbidden {
		return forbidden
	}
	return err
}

// keyHashOfReplacedSession returns the key hash of the session that a login replaces, or nil. The state machine
// validates it. A service's own key only authenticates the service and replaces nothing.
func (s *Service) keyHashOfReplacedSession(ctx context.Context, c contract.Call, l session.Login) ([]byte, error) {
	key := c.Key
	switch {
	case c.Subject != nil:
		key = c.Subject.Key
	case l.Trusted || key.IsZero():
		return nil, nil
	default:
		caller, ok := s.sessionByKey(key)
		p := principal{call: c, record: caller}
		if ok && caller.User != l.User && p.has(contract.ScopeActForUsers) {
			return nil, nil
		}
	}
	if known, err := s.admitTargetKey(ctx, c); err != nil || !known {
		return nil, err
	}
	hash := key.Hash()
	return hash[:], nil
}

// serviceSupplyingLoginAttributes returns the identity of a service that logs a user in with the user's password and
// supplies attributes. It returns nil if there is no such service; the state machine then applies the user's own
// permissions. invalidKey reports that the caller's key is invalid: it may be the user's previous key or a service's.
func (s *Service) serviceSupplyingLoginAttributes(
	ctx context.Context,
	c contract.Call,
	user string,
) (a *fsmpb.Caller, invalidKey bool, err error) {
	if c.Key.IsZero() && !c.Operator {
		return nil, false, nil
	}
	p, err := s.authorizeWrite(ctx, c, contract.ScopeActForUsers)
	switch session.CodeOf(err) {
	case "":
	case session.CodeUnauthenticated:
		return nil, true, nil
	case session.CodeForbidden:
		return nil, false, nil
	default:
		return nil, false, err
	}
	if p.record.User == user { // the user's own permissions apply
		return nil, false, nil
	}
	return p.toCallerProto(contract.ScopeActForUsers), false, nil
}

const (
	// maxPolicyAttempts bounds the attempts of a write while the policy's parameters keep changing.
	maxPolicyAttempts = 3
	// maxCarryAttempts bounds the attempts of a login while the encrypted attributes that it copies from the replaced
	// session keep changing.
	maxCarryAttempts = 32
)

// createSession generates the id, seals the attributes and writes the session.
func (s *Service) createSession(
	ctx context.Context,
	create *fsmpb.CreateSession,
	initial initialAttributes,
) (session.IssuedSession, error) {
	id, err := contract.NewID(s.config.Random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("create session", err)
	}
	create.Id = id[:]
	key, result, index, err := s.submitCreateSession(ctx, id, create, initial)
	if err != nil {
		s.local.drop(id)
		return session.IssuedSession{}, err
	}
	if result.Repeated {
		s.local.drop(id) // this is a retry; the original request created the session under another id
	}
	r := fsm.SessionRecordFromResult(result)
	issued, err := s.issuedKeyResponse(key, r, index)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if !r.AttributesLocal {
		issued.Sealed, err = s.sealing.OpenAttributes(r.ID, r.Attributes)
	}
	return issued, err
}

// submitCreateSession writes the session using the policy parameters known to this node: the key format and the
// attribute storage. If the state machine reports that they are outdated, it catches up and retries.
func (s *Service) submitCreateSession(
	ctx context.Context,
	id session.ID,
	create *fsmpb.CreateSession,
	initial initialAttributes,
) (key session.Key, result *fsmpb.Result, index uint64, err error) {
	if err := s.catchUpIfPolicyUnknown(ctx, create); err != nil {
		s.refundUnusedLoginAttempt(ctx, create.Attempt)
		return key, nil, 0, err
	}
	var rejection error
	for params, carries := 0, 0; params < maxPolicyAttempts && carries < maxCarryAttempts; {
		all, err := s.inheritSealedAttributes(ctx, create, initial)
		if err != nil {
			s.refundUnusedLoginAttempt(ctx, create.Attempt)
			return key, nil, 0, err
		}
		known := s.fsm.LoginPolicySettings(create.User, create.Policy)
		if err := s.storeInitialAttributes(id, create, known, all); err != nil {
			s.refundUnusedLoginAttempt(ctx, create.Attempt)
			return key, nil, 0, err
		}
		if key, err = session.NewKeyFor(create.User, known.KeyFormat, s.config.Random); err != nil {
			return key, nil, 0, contract.ErrInternal("create session", err)
		}
		hash := key.Hash()
		create.KeyHash, create.KeyFormat = hash[:], 0
		if known.KeyFormat != session.KeyNative {
			create.KeyFormat = fsm.KeyFormatToProto(known.KeyFormat)
		}
		result, index, err = s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: create}})
		switch {
		case errors.Is(err, fsm.OutdatedPolicy):
			params++
		case errors.Is(err, fsm.OutdatedCarried):
			carries++
		default:
			if err != nil && result != nil { // rejected by the state machine
				s.refundUnusedLoginAttempt(ctx, create.Attempt)
			}
			if initial.invalidCallerKey && errors.Is(err, contract.ErrAttributesForbidden()) {
				err = contract.ErrCallerUnauthenticated() // a service must learn that its session is gone, not that it lacks a role
			}
			return key, result, index, err
		}
		rejection = err
		if err = s.log.WaitApplied(ctx, index); err != nil {
			return key, nil, 0, contract.AsError("read policy", err)
		}
	}
	s.refundUnusedLoginAttempt(ctx, create.Attempt)
	return key, nil, 0, rejection
}

// encodeIdempotencyKey returns the log form of an Idempotency-Key.
func encodeIdempotencyKey(subject string, l session.Login) *fsmpb.Idempotency {
	h, ok := contract.HashLogin(l, subject)
	if !ok {
		return nil
	}
	return &fsmpb.Idempotency{ScopeHash: h.Scope[:], BodyHash: h.Body[:]}
}
