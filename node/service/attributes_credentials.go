package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// sealsCredentials tells whether the session that a log-in makes keeps its credentials sealed. A policy that is the
// user's own is the one that its password was verified with, or apply refuses the log-in.
func (s *Service) sealsCredentials(create *fsmpb.CreateSession, terms fsm.LoginTerms) bool {
	method := session.MethodPassword
	switch {
	case create.Trusted:
		method = session.MethodService
	case create.External != nil:
		method = session.MethodDirectory
	}
	return !s.config.PlainCredentials && session.SealsCredentials(terms.Policy, []session.Method{method})
}

// keepsCredentialsSealed tells the same of a living session.
func (s *Service) keepsCredentialsSealed(r fsm.Record) bool {
	return !s.config.PlainCredentials && session.SealsCredentials(r.Policy, r.Methods)
}

// sealCredentials seals the credentials that a patch gives the called session, if it keeps them sealed, before they
// come into the log.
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
	r, err := s.calledUnder(ctx, c, session.PresetTokenizer)
	if err != nil || !s.keepsCredentialsSealed(r) {
		return err
	}
	if err := s.takesCredentials(change.Value); err != nil {
		return err
	}
	sealed, err := s.sealing.Seal(r.ID, session.Attributes{change.Name: change.Value})
	if err != nil {
		return err
	}
	change.Value = sealed[0].Value
	return nil
}

// takesCredentials judges credentials that are to be sealed.
func (s *Service) takesCredentials(value []byte) error {
	if _, err := s.sealing.Active(); err != nil {
		return session.ErrCredentialsUnsealed()
	}
	return session.CheckCredentials(value, s.config.Attributes)
}

// calledUnder finds the called session: as this node knows it if it is under another policy, which it keeps, and
// otherwise as it is now.
func (s *Service) calledUnder(ctx context.Context, c session.Call, policy string) (fsm.Record, error) {
	key, unknown := c.Key, session.ErrUnauthenticated()
	if c.Subject != nil {
		key, unknown = c.Subject.Key, session.ErrSubject()
	}
	if r, ok := s.sessionOf(key); ok && (r.Policy != policy || s.keepsCredentialsSealed(r)) {
		return r, nil
	}
	if _, err := s.core.Read(ctx, session.Call{}); err != nil {
		return fsm.Record{}, session.AsError("read", err)
	}
	r, ok := s.sessionOf(key)
	if !ok {
		return fsm.Record{}, unknown
	}
	return r, nil
}
