package service

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Login implements session.Sessions.
func (s *Service) Login(ctx context.Context, c session.Call, l session.Login) (session.Issued, error) {
	issued, err := s.logIn(ctx, c, l)
	s.metrics.loggedIn(err)
	return issued, err
}

func (s *Service) logIn(ctx context.Context, c session.Call, l session.Login) (session.Issued, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	spent := s.spentOf(ctx, c)
	l, err := l.Normal(s.config.Attributes)
	if err != nil {
		return session.Issued{}, err
	}
	asked := l // before the connection's address fills in: a repetition may come over another one
	create := &fsmpb.CreateSession{
		User: l.User, Policy: l.Policy, UserAgent: l.UserAgent, Permanent: l.Permanent,
		BindAddress: l.BindAddress, MaxAttributesBytes: s.attributeQuota(), NodeOnly: s.config.Owner != "",
		Label: l.Label,
	}
	if i := l.Identity; i != nil {
		create.SubjectHash, create.SidHash = orNone(i.SubjectHash()), orNone(i.SIDHash())
	}
	if !l.Ends.IsZero() {
		create.RevokeId = l.Ends[:]
	}
	if l.IdleTimeout != nil {
		create.IdleMs = ptr(l.IdleTimeout.Milliseconds())
	}
	proof, err := s.vouchOrVerify(ctx, c, &l, create)
	if err != nil {
		return session.Issued{}, err
	}
	first := firstAttributes{open: l.Attributes, reserved: l.Reserved, sealed: l.Sealed, sealing: len(l.Sealed) > 0}
	brings := len(l.Attributes)+len(l.Sealed) > 0 || l.Identity != nil // what a service may, whatever the user may
	if create.Replaces, err = s.replaced(ctx, c, l); err == nil && !l.Vouched && brings {
		create.Caller, first.deadCaller, err = s.attributesWriter(ctx, c, l.User)
	}
	if err != nil {
		s.releaseAttempt(ctx, create.Attempt)
		return session.Issued{}, err
	}
	create.ReplacesValidated = len(create.Replaces) > 0 && !spent.called(c)
	create.Address = addressBytes(l.ClientAddress)
	create.Idempotency = idempotency(proof.subject, asked)
	issued, err := s.create(ctx, create, first)
	if err == nil && !l.Vouched && l.Digest == nil {
		s.rehashIfNeeded(ctx, l.Password, proof.checked)
	}
	return issued, err
}

// vouchOrVerify makes sure that the user may log in, fills in what the command needs of it, and returns what proves
// that.
func (s *Service) vouchOrVerify(
	ctx context.Context,
	c session.Call,
	l *session.Login,
	create *fsmpb.CreateSession,
) (proof, error) {
	if l.Vouched {
		proof, err := s.vouch(ctx, c, create)
		if err == nil && l.Visitor {
			create.User, err = s.newVisitor(proof.service, *l)
		}
		return proof, err
	}
	if c.Subject != nil || l.ClientAddress.IsValid() || l.UserAgent != "" {
		if err := s.mayNameClient(ctx, c); err != nil {
			return proof{}, err
		}
	} else {
		l.ClientAddress, create.UserAgent = c.Address, session.CutUserAgent(c.UserAgent)
	}
	return s.verify(ctx, c, *l, create)
}

// vouch lets a service answer for the user.
func (s *Service) vouch(ctx context.Context, c session.Call, create *fsmpb.CreateSession) (proof, error) {
	if c.Key.IsZero() && !c.Operator {
		return proof{}, session.ErrPasswordMissing()
	}
	p, err := s.writer(ctx, c, session.RoleAdmin, session.RoleService)
	if err != nil {
		return proof{}, err
	}
	create.Trusted, create.Caller = true, p.authority(false, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN)
	return proof{subject: "service " + p.record.User, service: p.record.User}, nil
}

// newVisitor names the visitor of a service. A repeated request is about the same one.
func (s *Service) newVisitor(service string, l session.Login) (string, error) {
	id, err := session.NewID(s.config.Random)
	if err != nil {
		return "", session.ErrInternal("name a visitor", err)
	}
	if h, repeatable := l.RequestHash("service " + service); repeatable {
		copy(id[:], h.Scope[:])
	}
	return session.VisitorOf(service, id)
}

// mayNameClient tells whether the caller may say on whose behalf it logs in: services and admins.
func (s *Service) mayNameClient(ctx context.Context, c session.Call) error {
	forbidden := session.ErrMayNotNameClient()
	if c.Subject != nil {
		forbidden = session.ErrMayNotPresent()
	}
	if c.Key.IsZero() && !c.Operator {
		return forbidden
	}
	_, err := s.authenticateAs(ctx, c, session.RoleAdmin, session.RoleService)
	if session.CodeOf(err) == session.CodeForbidden {
		return forbidden
	}
	return err
}

// replaced is the hash of the key of the session in whose place a log-in comes, nil when there is none. Apply judges
// what it opens. A service that sends its own key says who asks, and nothing about its user's session.
func (s *Service) replaced(ctx context.Context, c session.Call, l session.Login) ([]byte, error) {
	key := c.Key
	switch {
	case c.Subject != nil:
		key = c.Subject.Key
	case l.Vouched || key.IsZero():
		return nil, nil
	default:
		caller, ok := s.sessionOf(key)
		p := principal{call: c, record: caller}
		if ok && caller.User != l.User && p.has(session.RoleService, session.RoleAdmin) {
			return nil, nil
		}
	}
	if known, err := s.namesItsSession(ctx, key); err != nil || !known {
		return nil, err
	}
	hash := key.Hash()
	return hash[:], nil
}

// attributesWriter is the authority of a service that logs a user in with the user's password. On its word the log-in
// brings attributes; nil = the user is alone, and apply judges what it may. dead tells that the caller's key opens
// nothing: it may be the user's earlier one, or a service's.
func (s *Service) attributesWriter(
	ctx context.Context,
	c session.Call,
	user string,
) (a *fsmpb.Caller, dead bool, err error) {
	if c.Key.IsZero() && !c.Operator {
		return nil, false, nil
	}
	p, err := s.writer(ctx, c, session.RoleAdmin, session.RoleService)
	switch session.CodeOf(err) {
	case "":
	case session.CodeUnauthenticated:
		return nil, true, nil
	case session.CodeForbidden:
		return nil, false, nil
	default:
		return nil, false, err
	}
	if p.record.User == user { // its account says what it may
		return nil, false, nil
	}
	return p.authority(false, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN), false, nil
}

const (
	// termDraws bounds how often a log-in is written anew while its policy's terms change.
	termDraws = 3
	// carryDraws bounds how often, while the sealed attributes change that it takes along.
	carryDraws = 32
)

// create draws the id, seals, and writes the session.
func (s *Service) create(
	ctx context.Context,
	create *fsmpb.CreateSession,
	first firstAttributes,
) (session.Issued, error) {
	id, err := session.NewID(s.config.Random)
	if err != nil {
		return session.Issued{}, session.ErrInternal("create session", err)
	}
	create.Id = id[:]
	key, result, index, err := s.createOnTerms(ctx, id, create, first)
	if err != nil {
		s.local.drop(id)
		return session.Issued{}, err
	}
	if result.Repeated {
		s.local.drop(id) // it is not the one that was made
	}
	r := fsm.RecordOf(result)
	issued, err := s.issued(key, r, index)
	if err != nil {
		return session.Issued{}, err
	}
	if !r.AttributesLocal {
		issued.Sealed, err = s.sealing.Open(r.ID, r.Attributes)
	}
	return issued, err
}

// createOnTerms writes the session on the terms of its policy as this node knows them: with a key of its format, and
// the attributes where it has them. Where the log knows better, the node reads that and writes anew.
func (s *Service) createOnTerms(
	ctx context.Context,
	id session.ID,
	create *fsmpb.CreateSession,
	first firstAttributes,
) (key session.Key, result *fsmpb.Result, index uint64, err error) {
	if err := s.hearOf(ctx, create); err != nil {
		s.releaseAttempt(ctx, create.Attempt)
		return key, nil, 0, err
	}
	var refused error
	for terms, carries := 0, 0; terms < termDraws && carries < carryDraws; {
		all, err := s.carryOver(ctx, create, first)
		if err != nil {
			s.releaseAttempt(ctx, create.Attempt)
			return key, nil, 0, err
		}
		known := s.fsm.LoginTerms(create.User, create.Policy)
		if err := s.place(id, create, known, all); err != nil {
			s.releaseAttempt(ctx, create.Attempt)
			return key, nil, 0, err
		}
		if key, err = session.NewKeyFor(create.User, known.KeyFormat, s.config.Random); err != nil {
			return key, nil, 0, session.ErrInternal("create session", err)
		}
		hash := key.Hash()
		create.KeyHash, create.KeyFormat = hash[:], 0
		if known.KeyFormat != session.KeyNative {
			create.KeyFormat = fsm.KeyFormatToProto(known.KeyFormat)
		}
		result, index, err = s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: create}})
		switch {
		case errors.Is(err, fsm.OutdatedPolicy):
			terms++
		case errors.Is(err, fsm.OutdatedCarried):
			carries++
		default:
			if err != nil && result != nil { // refused
				s.releaseAttempt(ctx, create.Attempt)
			}
			if first.deadCaller && errors.Is(err, session.ErrAttributesForbidden()) {
				err = session.ErrCaller() // a service must learn that its session has ended, not that it lacks a role
			}
			return key, result, index, err
		}
		refused = err
		if err = s.log.WaitApplied(ctx, index); err != nil {
			return key, nil, 0, session.AsError("read policy", err)
		}
	}
	s.releaseAttempt(ctx, create.Attempt)
	return key, nil, 0, refused
}

// idempotency is what the log keeps of an Idempotency-Key.
func idempotency(subject string, l session.Login) *fsmpb.Idempotency {
	h, ok := l.RequestHash(subject)
	if !ok {
		return nil
	}
	return &fsmpb.Idempotency{ScopeHash: h.Scope[:], BodyHash: h.Body[:]}
}
