package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// shouldSealCredentials reports whether the session that a login creates stores its credentials sealed. The user's
// default policy is the one at the time of the password check; otherwise the state machine rejects the login.
func (s *Service) shouldSealCredentials(create *fsmpb.CreateSession, params fsm.LoginParams) bool {
	method := session.MethodPassword
	switch {
	case create.Trusted:
		method = session.MethodService
	case create.External != nil:
		method = session.MethodDirectory
	}
	return !s.config.PlainCredentials && session.SealsCredentials(params.Policy, []session.Method{method})
}

// keepsCredentialsSealed is shouldSealCredentials for an existing session.
func (s *Service) keepsCredentialsSealed(r fsm.Record) bool {
	return !s.config.PlainCredentials && session.SealsCredentials(r.Policy, r.Methods)
}

// sealCredentials seals the credentials in a patch before they reach the log, if the target session stores them sealed.
func (s *Service) sealCredentials(ctx context.Context, c session.Call, command *fsmpb.PatchAttributes) error {
	i := slices.IndexFunc(
		command.Changes,
		func(a *fsmpb.AttributeChange) bool { return a.Name == session.CredentialsAttribute && !a.Delete },
	)
	if i < 0 || s.config.PlainCredentials {
		return nil
	}
	change := command.Changes[i]
	if _, _, sealed := fsm.CutSealed(change.Value); sealed {
		return nil
	}
	r, err := s.targetForPolicy(ctx, c, session.PresetTokenizer)
	if err != nil || !s.keepsCredentialsSealed(r) {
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
		return session.ErrCredentialsNeedSealKey()
	}
	return session.CheckCredentials(value, s.config.Attributes)
}

// targetForPolicy finds the target session. Local state suffices if the session has another policy, which never
// changes, or already seals its credentials. Otherwise it waits for a read index.
func (s *Service) targetForPolicy(ctx context.Context, c session.Call, policy string) (fsm.Record, error) {
	key, unknown := c.Key, session.ErrUnauthenticated()
	if c.Subject != nil {
		key, unknown = c.Subject.Key, session.ErrPresentedKeyInvalid()
	}
	if r, ok := s.sessionByKey(key); ok && (r.Policy != policy || s.keepsCredentialsSealed(r)) {
		return r, nil
	}
	if _, err := s.core.AwaitRead(ctx, session.Call{}); err != nil {
		return fsm.Record{}, session.AsError("read", err)
	}
	r, ok := s.sessionByKey(key)
	if !ok {
		return fsm.Record{}, unknown
	}
	return r, nil
}
