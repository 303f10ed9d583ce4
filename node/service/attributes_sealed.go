package service

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// SealAttributes is PatchAttributes for values that are stored encrypted and returned only to the session's bearer and
// to services. The last patch that names an attribute decides whether it is sealed. Errors: CodeConflict (the cluster
// has no seal key), CodeInvalid (the policy keeps attributes node-local).
func (s *Service) SealAttributes(
	ctx context.Context,
	c contract.Call,
	p session.AttributePatch,
	ifMatch *uint64,
) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	patch, err := contract.CanonicalPatch(p, s.config.Attributes)
	if err != nil {
		return session.CheckResult{}, contract.PrefixErrorFieldWithSealed(err)
	}
	id, err := s.targetSessionID(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	command := &fsmpb.PatchAttributes{IfVersion: ifMatch, Changes: attributeChanges(patch)}
	values := maps.Clone(session.Attributes(patch))
	maps.DeleteFunc(values, func(_ string, value json.RawMessage) bool { return contract.IsDeletion(value) })
	if err := s.config.Attributes.CheckSealedValueSizes(values); err != nil {
		return session.CheckResult{}, err
	}
	sealed, err := s.sealing.SealAttributes(id, values)
	if err != nil {
		return session.CheckResult{}, err
	}
	for _, change := range command.Changes {
		if i := slices.IndexFunc(sealed, func(a *fsmpb.Attribute) bool { return a.Name == change.Name }); i >= 0 {
			change.Value = sealed[i].Value
		}
	}
	checked, err := s.submitAttributePatch(ctx, c, command)
	if errors.Is(err, errWrongStorage) {
		return session.CheckResult{}, errCannotSealNodeLocalAttributes()
	}
	return checked, err
}

// inheritSealedAttributes copies the sealed attributes of the replaced session into a login. The state machine copies
// plaintext attributes itself, but a sealed value opens only in its own session. The login's attributes take
// precedence, and nothing is copied if the old key is invalid. Plaintext credentials are tracked separately, because
// the new session may seal them. The state machine rejects the login if either has changed since.
func (s *Service) inheritSealedAttributes(
	ctx context.Context,
	create *fsmpb.CreateSession,
	initial initialAttributes,
) (initialAttributes, error) {
	create.CarriedDigest = nil
	if !loginReplacesSession(create) || s.sealing.KeyCount() == 0 && s.config.PlainCredentials {
		return initial, nil
	}
	hash := session.KeyHash(create.Replaces)
	old, ok := s.fsm.SessionByKey(hash)
	if !ok { // the old session may just have been created on another node
		if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
			return initial, contract.AsError("read", err)
		}
		old, ok = s.fsm.SessionByKey(hash)
	}
	if !ok || !loginInheritsAttributes(old, create.User, addressFromBytes(create.Address)) {
		return initial, nil
	}
	digest := fsm.InheritedAttributesDigest(old.Attributes)
	create.CarriedDigest = digest[:]
	if _, own := initial.sealed[contract.CredentialsAttribute]; !own && !old.AttributesLocal {
		initial.carriedCredentials = plainAttributes(old.Attributes)[contract.CredentialsAttribute]
	}
	before, err := s.sealing.OpenAttributes(old.ID, old.Attributes)
	if err != nil || before == nil {
		return initial, err
	}
	maps.DeleteFunc(before, func(name string, _ json.RawMessage) bool {
		_, inTheClear := initial.plain[name]
		_, sealed := initial.sealed[name]
		return inTheClear || sealed
	})
	initial.carriedSealed = before
	return initial, nil
}

// loginReplacesSession reports whether a login may replace a session. A permanent session replaces none.
func loginReplacesSession(create *fsmpb.CreateSession) bool {
	return len(create.Replaces) > 0 && !create.Permanent
}

// loginInheritsAttributes reports whether a login inherits the attributes of the session that it replaces. It mirrors
// the state machine's rule.
func loginInheritsAttributes(old fsm.SessionRecord, user string, address netip.Addr) bool {
	return contract.LoginInheritsAttributesFrom(user, old.User) && !old.Permanent &&
		(old.BindAddress != session.BindStrict || !isAddressMismatch(old, address))
}

// targetSessionID returns the id of the session that the call acts on; encrypted attributes are bound to that id. A key
// unknown to this node may just have been issued on another one. If it was instead superseded by a rotation, the call
// counts as reuse of a stolen key.
func (s *Service) targetSessionID(ctx context.Context, c contract.Call) (session.ID, error) {
	key := c.Key
	if c.Subject != nil {
		key = c.Subject.Key
	}
	if record, ok := s.sessionByKey(key); ok {
		return record.ID, nil
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.ID{}, err
	}
	return t.record.ID, nil
}
