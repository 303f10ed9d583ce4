package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// loginSealsCredentialsAttribute reports whether the session that a login creates must store its credentials attribute
// encrypted. It uses the user's default policy as of the password check; if that has changed since, the state machine
// rejects the login.
func (s *Service) loginSealsCredentialsAttribute(create *fsmpb.CreateSession, params fsm.LoginPolicySettings) bool {
	method := session.MethodPassword
	switch {
	case create.Trusted:
		method = session.MethodService
	case create.External != nil:
		method = session.MethodDirectory
	}
	return !s.config.PlainCredentials && contract.MustSealCredentialsAttribute(params.Policy, []session.Method{method})
}

// sessionSealsCredentialsAttribute is loginSealsCredentialsAttribute for an existing session.
func (s *Service) sessionSealsCredentialsAttribute(r fsm.SessionRecord) bool {
	return !s.config.PlainCredentials && contract.MustSealCredentialsAttribute(r.Policy, r.Methods)
}

// sealCredentialsInPatch seals the credentials in a patch before they reach the log, if the target session stores them
// sealed.
func (s *Service) sealCredentialsInPatch(ctx context.Context, c contract.Call, command *fsmpb.PatchAttributes) error {
	i := slices.IndexFunc(
		command.Changes,
		func(a *fsmpb.AttributeChange) bool { return a.Name == contract.CredentialsAttribute && !a.Delete },
	)
	if i < 0 || s.config.PlainCredentials {
		return nil
	}
	change := command.Changes[i]
	if _, _, sealed := fsm.SplitSealedValue(change.Value); sealed {
		return nil
	}
	r, err := s.findSessionForPolicyCheck(ctx, c, contract.PresetTokenizer)
	if err != nil || !s.sessionSealsCredentialsAttribute(r) {
		return err
	}
	if err := s.validateCredentials(change.Value); err != nil {
		return err
	}
	sealed, err := s.sealing.SealAttributes(r.ID, session.Attributes{change.Name: change.Value})
	if err != nil {
		return err
	}
	change.Value = sealed[0].Value
	return nil
}

// validateCredentials checks that credentials can be sealed.
func (s *Service) validateCredentials(value []byte) error {
	if _, err := s.sealing.ActiveKey(); err != nil {
		return errCredentialsNeedSealKey()
	}
	return contract.CheckCredentialsAttributeSize(value, s.config.Attributes)
}

// findSessionForPolicyCheck looks up the session that the call acts on. Local state suffices if the session's policy,
// which never changes, is not the given one, or if its credentials are already encrypted. Otherwise it waits for a read
// index.
func (s *Service) findSessionForPolicyCheck(
	ctx context.Context, c contract.Call, policy string,
) (fsm.SessionRecord, error) {
	key, unknown := c.Key, session.ErrUnauthenticated()
	if c.Subject != nil {
		key, unknown = c.Subject.Key, errPresentedKeyInvalid()
	}
	if r, ok := s.sessionByKey(key); ok && (r.Policy != policy || s.sessionSealsCredentialsAttribute(r)) {
		return r, nil
	}
	if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
		return fsm.SessionRecord{}, contract.AsError("read", err)
	}
	r, ok := s.sessionByKey(key)
	if !ok {
		return fsm.SessionRecord{}, unknown
	}
	return r, nil
}
