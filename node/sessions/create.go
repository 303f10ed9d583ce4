package sessions

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxPolicyAttempts bounds the attempts of a write while the policy's parameters keep changing.
	maxPolicyAttempts = 3
	// maxCarryAttempts bounds the attempts of a login while the encrypted attributes that it copies from the replaced
	// session keep changing.
	maxCarryAttempts = 32
)

// createSession generates the id, seals the attributes and writes the session.
func (s *LoginService) createSession(
	ctx context.Context, create *fsmpb.CreateSession, initial initialAttributes,
) (session.IssuedSession, error) {
	id, err := contract.NewID(s.random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("create session", err)
	}
	create.Id = id[:]
	key, result, index, err := s.submitCreateSession(ctx, id, create, initial)
	if err != nil {
		s.local.drop(id)
		if session.CodeOf(err) != session.CodeOutcomeUnknown { // a login that is applied refunds it
			s.throttle.Refund(ctx, create.Attempt)
		}
		return session.IssuedSession{}, err
	}
	r := fsm.SessionRecordFromResult(result)
	if result.Repeated {
		s.local.drop(id) // this is a retry; the original request created the session under another id
		if err := s.responses.turns.beforeRepeat(ctx, &r); err != nil {
			return session.IssuedSession{}, errAfterWrite(err) // the retry has replaced the key
		}
	}
	issued, err := s.responses.issuedSession(key, r, index)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if !r.AttributesLocal {
		issued.Sealed, err = s.sealing.OpenAttributes(r.ID, r.Attributes)
	}
	return issued, errAfterWrite(err)
}

// submitCreateSession writes the session using the policy parameters known to this node: the key format and the
// attribute storage. If the state machine reports that they are outdated, it catches up and retries.
func (s *LoginService) submitCreateSession(
	ctx context.Context, id session.ID, create *fsmpb.CreateSession, initial initialAttributes,
) (key session.Key, result *fsmpb.Result, index uint64, err error) {
	if err := s.catchUpIfPolicyUnknown(ctx, create); err != nil {
		return key, nil, 0, err
	}
	afterWrite, err := s.responses.turns.beforeWrite(ctx, create.Replaces) // the new session inherits its attributes
	if err != nil {
		return key, nil, 0, err
	}
	var rejection error
	for params, carries := 0, 0; params < maxPolicyAttempts && carries < maxCarryAttempts; {
		all, err := s.inheritSealedAttributes(ctx, create, initial)
		if err != nil {
			return key, nil, 0, err
		}
		known := s.fsm.LoginPolicySettings(create.User, create.Policy)
		if err := s.storeInitialAttributes(id, create, known, all); err != nil {
			return key, nil, 0, err
		}
		if key, err = session.NewKeyFor(create.User, known.KeyFormat, s.random); err != nil {
			return key, nil, 0, contract.ErrInternal("create session", err)
		}
		hash := key.Hash()
		create.KeyHash, create.KeyFormat = hash[:], 0
		if known.KeyFormat != session.KeyNative {
			create.KeyFormat = fsm.KeyFormatToProto(known.KeyFormat)
		}
		result, index, err = s.submitLogin(ctx, create)
		switch {
		case err == nil:
			afterWrite()
			return key, result, index, nil
		case errors.Is(err, fsm.OutdatedPolicy):
			params++
		case errors.Is(err, fsm.OutdatedCarried):
			carries++
		default:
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
	return key, nil, 0, rejection
}

// catchUpIfPolicyUnknown waits for a read index if this node does not know the login's policy. Otherwise it could send
// attributes to the log that the policy keeps node-local.
func (s *LoginService) catchUpIfPolicyUnknown(ctx context.Context, create *fsmpb.CreateSession) error {
	if create.Policy == "" || s.fsm.LoginPolicySettings(create.User, create.Policy).Policy == create.Policy {
		return nil
	}
	return s.core.CatchUp(ctx)
}
