package service

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Check validates the target session's key and returns the session with its roles and attributes. It counts as a use
// unless the read is local. Errors: CodeUnauthenticated (the caller's key is invalid), errPresentedKeyInvalid
// (the presented key is invalid), CodeReauthenticate (the last authentication is older than Call.MaxAuthAge).
func (s *Service) Check(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	return s.checkSession(ctx, c, true)
}

// Peek is Check without counting as a use of the target session.
func (s *Service) Peek(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	return s.checkSession(ctx, c, false)
}

func (s *Service) checkSession(ctx context.Context, c contract.Call, touch bool) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	if err := s.checkAuthAge(c, t); err != nil {
		return session.CheckResult{}, err
	}
	meta := s.core.ResponseMetaForRead(c, t.principal.point)
	if !touch || !t.principal.callCountsAsSessionUse() {
		return s.toCheckResultWithSealedAttributes(*t.record, meta, t.mayReadSealedAttributes())
	}
	return s.touchAndReturnSession(ctx, t, false)
}

// Touch is a keep-alive (a tickle): it resets the target session's idle timer but is not user activity, so the
// inactivity timer keeps running. It has no effect under a policy with NoTickle. It is always linearizable and returns
// the same as Check.
func (s *Service) Touch(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.touchAndReturnSession(ctx, t, true)
}

// touchAndReturnSession records a use of the session, or a keep-alive if tickle is set, and returns the updated session
// in its public form.
func (s *Service) touchAndReturnSession(
	ctx context.Context, t *targetSession, tickle bool,
) (session.CheckResult, error) {
	r, index, err := s.touchTargetSession(ctx, t, tickle)
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.toCheckResultWithSealedAttributes(r, s.core.ResponseMetaForWrite(index), t.mayReadSealedAttributes())
}

// PatchAttributes merges p into the target session's attributes and counts as a use. If ifMatch is not nil, it must
// equal the session's AttributesVersion. Errors: CodeVersionMismatch, CodeTooLarge, CodeForbidden (the policy does not
// let this caller write), CodeInvalid (also for ifMatch with node-local attributes).
func (s *Service) PatchAttributes(
	ctx context.Context,
	c contract.Call,
	p session.AttributePatch,
	ifMatch *uint64,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	patch, err := contract.CanonicalPatch(p, s.config.Attributes)
	if err != nil {
		return session.CheckResult{}, err
	}
	local, err := s.hasLocalAttributes(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	for range maxPolicyAttempts { // this node's view of the policy may be stale
		var checked session.CheckResult
		if local {
			checked, err = s.patchLocalAttributes(ctx, c, patch, ifMatch)
		} else {
			checked, err = s.submitAttributePatch(ctx, c,
				&fsmpb.PatchAttributes{IfVersion: ifMatch, Changes: attributeChanges(patch)})
		}
		if !errors.Is(err, errWrongStorage) {
			return checked, err
		}
		local = !local
	}
	return session.CheckResult{}, errAttributeStorageChanging()
}

// attributeQuota returns this node's limit on a session's attribute bytes, for a command; 0 = the default.
func (s *Service) attributeQuota() uint32 {
	if s.config.Attributes.TotalBytes == contract.DefaultAttributesBytes {
		return 0
	}
	return uint32(s.config.Attributes.TotalBytes)
}

// submitAttributePatch submits a patch for the target session. It returns errWrongStorage if the attributes are
// node-local.
func (s *Service) submitAttributePatch(
	ctx context.Context, c contract.Call, command *fsmpb.PatchAttributes,
) (session.CheckResult, error) {
	openSealed, err := s.setPatchSessionAndCaller(ctx, c, command)
	if err != nil {
		return session.CheckResult{}, err
	}
	command.MaxAttributesBytes = s.attributeQuota()
	if err := s.sealCredentialsInPatch(ctx, c, command); err != nil {
		return session.CheckResult{}, err
	}
	kind := &fsmpb.Command_PatchAttributes{PatchAttributes: command}
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: kind})
	if errors.Is(err, fsm.OutdatedLocation) {
		return session.CheckResult{}, errWrongStorage
	}
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.toCheckResultWithSealedAttributes(fsm.SessionRecordFromResult(result), s.core.ResponseMetaForWrite(index),
		openSealed)
}

// setPatchSessionAndCaller sets the target session and the caller in a patch, and reports whether the caller may read
// sealed attributes.
func (s *Service) setPatchSessionAndCaller(
	ctx context.Context,
	c contract.Call,
	command *fsmpb.PatchAttributes,
) (openSealed bool, err error) {
	to, err := s.resolveWriteTargetSession(ctx, c)
	command.KeyHash, command.Address, command.Caller, command.Validated = to.keyHash, to.address, to.caller, to.validated
	return to.openSealed, err
}

// writeTargetSession is the target session of a write, in the form that commands use.
type writeTargetSession struct {
	keyHash, address []byte
	caller           *fsmpb.Caller // nil = the bearer itself
	validated        bool          // the key was valid on arrival, as far as this node knew
	openSealed       bool          // the caller may read the sealed attributes
}

// resolveWriteTargetSession determines the target session and the caller of a write. The state machine validates both.
func (s *Service) resolveWriteTargetSession(ctx context.Context, c contract.Call) (to writeTargetSession, err error) {
	presented := c.Subject
	if presented == nil {
		if c.Key.IsZero() {
			return to, errKeyMissing()
		}
		presented = &session.PresentedKey{Key: c.Key, Address: c.Address}
	}
	if c.Subject != nil {
		_, _ = s.findByPresentedKey(*presented) // only to count an address mismatch; the state machine validates the key
	}
	hash := presented.Key.Hash()
	to.keyHash, to.address = hash[:], addressBytes(presented.Address)
	p, err := s.authorizeWrite(ctx, c, contract.ScopeSession)
	if err != nil {
		return to, err
	}
	to.validated = !p.superseded.isTargetSuperseded(c)
	switch {
	case p.has(contract.ScopeActForUsers): // also for a service's own session
		to.caller = p.toCallerProto(contract.ScopeActForUsers)
	case c.Subject != nil:
		return to, errCheckOtherKeyForbidden()
	}
	known, err := s.admitTargetKey(ctx, c)
	if err == nil && !known {
		err = session.ErrUnauthenticated() // same error as the state machine returns for an unknown key
	}
	to.openSealed = c.Subject == nil || p.isService()
	return to, err
}

func attributeChanges(patch session.AttributePatch) []*fsmpb.AttributeChange {
	out := make([]*fsmpb.AttributeChange, 0, len(patch))
	for _, a := range encodeAttributes(session.Attributes(patch)) {
		if contract.IsDeletion(a.Value) {
			out = append(out, &fsmpb.AttributeChange{Name: a.Name, Delete: true})
		} else {
			out = append(out, &fsmpb.AttributeChange{Name: a.Name, Value: a.Value})
		}
	}
	return out
}

// Logout revokes the target session. Once it returns, no node accepts the key. It is idempotent: an unknown or expired
// key is not an error. A key of another audience counts as unknown, and stays valid.
func (s *Service) Logout(ctx context.Context, c contract.Call) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	revoke := &fsmpb.RevokeSession{}
	key := c.Key
	if c.Subject != nil {
		p, err := s.authorizeWrite(ctx, c, contract.ScopeActForUsers)
		if session.CodeOf(err) == session.CodeForbidden {
			return session.ResponseMeta{}, errCheckOtherKeyForbidden()
		}
		if err != nil {
			return session.ResponseMeta{}, err
		}
		key, revoke.Caller = c.Subject.Key, p.toCallerProto(contract.ScopeActForUsers)
	}
	if key.IsZero() {
		return session.ResponseMeta{}, errKeyMissing()
	}
	if known, err := s.admitTargetKey(ctx, c); err != nil || !known {
		return s.core.ResponseMetaForWrite(s.fsm.Index()), err
	}
	hash := key.Hash()
	revoke.KeyHash = hash[:]
	if c.Subject == nil {
		revoke.Address = addressBytes(c.Address)
	}
	return s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: revoke}})
}

// submitCommand submits a command that has no result other than success.
func (s *Service) submitCommand(ctx context.Context, c *fsmpb.Command) (session.ResponseMeta, error) {
	_, index, err := s.core.Submit(ctx, c)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(index), nil
}

// GetSession returns a session by id, without its sealed attributes. It is for the session's user and callers with
// contract.ScopeRead; others get contract.ErrNoSuchSession.
func (s *Service) GetSession(ctx context.Context, c contract.Call, id session.ID) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeRead(ctx, c, contract.ScopeAccount)
	if err != nil {
		return session.CheckResult{}, err
	}
	r, ok := s.fsm.SessionByID(id)
	if !ok || r.User != p.record.User && !p.has(contract.ScopeRead) || !p.reaches(r) {
		return session.CheckResult{}, contract.ErrNoSuchSession()
	}
	return s.toCheckResult(r, s.core.ResponseMetaForRead(c, p.point)), nil
}

func (s *Service) touchCallerUnlessLocalRead(ctx context.Context, p *principal) error {
	if !p.callCountsAsSessionUse() {
		return nil
	}
	return s.touchCallerSession(ctx, p)
}
