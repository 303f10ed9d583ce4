package sessions

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// AttributeService changes the attributes of sessions, and reads and changes users' preferences.
type AttributeService struct {
	core        *core.Core
	fsm         *fsm.Machine
	sealing     *sealing.Keyring
	authorizer  *access.Authorizer
	keys        *access.Keys
	responses   *responder
	credentials *credentialSealer
	local       *localAttributes
	limits      contract.AttributeLimits
}

// PatchAttributes merges p into the target session's attributes and counts as a use. If ifMatch is not nil, it must
// equal the session's AttributesVersion. Errors: CodeVersionMismatch, CodeTooLarge, CodeForbidden (the policy does not
// let this caller write), CodeInvalid (also for ifMatch with node-local attributes).
func (s *AttributeService) PatchAttributes(
	ctx context.Context, c contract.Call, p session.AttributePatch, ifMatch *uint64,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	patch, err := contract.CanonicalPatch(p, s.limits)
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
			checked, err = s.patchLocal(ctx, c, patch, ifMatch)
		} else {
			checked, err = s.submitPatch(ctx, c,
				&fsmpb.PatchAttributes{IfVersion: ifMatch, Changes: attributeChanges(patch)})
		}
		if !errors.Is(err, errWrongStorage) {
			return checked, err
		}
		local = !local
	}
	return session.CheckResult{}, errAttributeStorageChanging()
}

// submitPatch submits a patch for the target session. It returns errWrongStorage if the attributes are node-local.
func (s *AttributeService) submitPatch(
	ctx context.Context, c contract.Call, command *fsmpb.PatchAttributes,
) (session.CheckResult, error) {
	to, err := s.authorizer.ResolveWriteTarget(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	command.KeyHash = to.KeyHash
	command.Address = to.Address
	command.Caller = to.Caller
	command.Validated = to.Validated
	command.MaxAttributesBytes = attributeQuota(s.limits)
	if err := s.credentials.sealInPatch(ctx, c, command); err != nil {
		return session.CheckResult{}, err
	}
	kind := &fsmpb.Command_PatchAttributes{PatchAttributes: command}
	result, index, err := s.responses.turns.submit(ctx, to.KeyHash, &fsmpb.Command{Kind: kind})
	if errors.Is(err, fsm.OutdatedLocation) {
		return session.CheckResult{}, errWrongStorage
	}
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.responses.resultOfWrite(fsm.SessionRecordFromResult(result), s.core.ResponseMetaForWrite(index),
		to.MayReadSealed)
}

// patchLocal patches node-local attributes. It authorizes the caller with a linearizable read and touches the session.
// It returns errWrongStorage if the attributes are now replicated.
func (s *AttributeService) patchLocal(
	ctx context.Context, c contract.Call, p session.AttributePatch, ifMatch *uint64,
) (session.CheckResult, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	switch {
	case !t.Session().AttributesLocal:
		return session.CheckResult{}, errWrongStorage
	case ifMatch != nil:
		return session.CheckResult{}, errNodeLocalAttributesUnversioned()
	}
	if !t.ByService() && !t.Session().MayWriteAttributes(t.Caller().Session().Roles) {
		return session.CheckResult{}, contract.ErrAttributesForbidden()
	}
	if value, found := p[contract.CredentialsAttribute]; found && !contract.IsDeletion(value) &&
		s.credentials.seals(*t.Session()) {
		return session.CheckResult{}, errCredentialsAttributeNodeLocal()
	}
	if err := s.responses.turns.beforeRead(ctx, t); err != nil {
		return session.CheckResult{}, err
	}
	r, index, err := s.authorizer.Touch(ctx, t, false)
	if err != nil {
		return session.CheckResult{}, err
	}
	if err := s.local.patch(r.ID, newLocalOwner(r.User, r.Policy, r.Confined), p); err != nil {
		return session.CheckResult{}, err
	}
	// The session may have been removed concurrently, before the patch was stored.
	if _, exists := s.fsm.SessionByID(r.ID); !exists {
		s.local.drop(r.ID)
	}
	return s.responses.checkResultWithSealed(r, s.core.ResponseMetaForState(index), t.MayReadSealed())
}

// hasLocalAttributes reports whether the target session's attributes are node-local. For an unknown session it first
// waits for a read index: attributes sent to the log by mistake are rejected, but stay on disk until the log is
// compacted.
func (s *AttributeService) hasLocalAttributes(ctx context.Context, c contract.Call) (bool, error) {
	key := c.Key
	if c.Subject != nil {
		key = c.Subject.Key
	}
	r, known := s.keys.Session(key)
	if !known {
		if err := s.core.CatchUp(ctx); err != nil {
			return false, err
		}
		r, known = s.keys.Session(key)
	}
	return known && r.AttributesLocal, nil
}

// attributeQuota returns this node's limit on a session's attribute bytes, for a command; 0 = the default.
func attributeQuota(limits contract.AttributeLimits) uint32 {
	if limits.TotalBytes == contract.DefaultAttributesBytes {
		return 0
	}
	return uint32(limits.TotalBytes)
}

// errWrongStorage means that a patch assumed node-local attributes but they are replicated, or vice versa. It never
// leaves the node.
var errWrongStorage = errors.New("the session's attributes are elsewhere")

func errAttributeStorageChanging() error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   "attributes",
		Message: "the policy's attributes setting is being changed; try again",
	}
}

func errNodeLocalAttributesUnversioned() error {
	return session.Invalid(
		"If-Match",
		"this session's attributes are node-local (attributes: local) and have no version to compare",
	)
}
