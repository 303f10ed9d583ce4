package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// authorizeUserChange authorizes an admin, or a user who changes only their own password. Changing one's own password
// always requires the current one, so that an attacker with an open session cannot take over the account.
func (s *Service) authorizeUserChange(
	ctx context.Context,
	c contract.Call,
	ch session.UserChange,
	put *fsmpb.PutUser,
) (*principal, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	own := !c.Operator && p.record.User == put.Name && put.Mode == fsmpb.PutUser_MODE_UPDATE
	onlyPassword := ch.Password != nil && put.Roles == nil && put.Policies == nil && put.Disabled == nil &&
		ch.MD5Login == nil && ch.Name == nil && ch.Email == nil && ch.Groups == nil && ch.Sites == nil
	needed := contract.ScopeAdmin
	if own && onlyPassword {
		needed = contract.ScopeAccount
	}
	if err := p.require(needed); err != nil {
		return nil, err
	}
	if ch.CurrentPassword != nil && !(own && ch.Password != nil) {
		return nil, session.Invalid(
			"current_password",
			"is accepted only together with a new password for the caller's own user",
		)
	}
	if err := s.touchCallerSession(ctx, p); err != nil {
		return nil, err
	}
	if !own || ch.Password == nil {
		return p, nil
	}
	return p, s.verifyCurrentPassword(ctx, c, ch, put)
}

// verifyCurrentPassword checks the current password like a login, including the throttle. It makes the change
// conditional on the user version that was verified.
func (s *Service) verifyCurrentPassword(
	ctx context.Context, c contract.Call, ch session.UserChange, put *fsmpb.PutUser,
) error {
	if ch.CurrentPassword == nil {
		return session.Invalid("current_password", "the current password is required to change your own password")
	}
	if len(*ch.CurrentPassword) > session.MaxPasswordBytes {
		return session.TooLarge("current_password", "a password has at most %d bytes", session.MaxPasswordBytes)
	}
	user, _ := s.lookupAccount(put.Name)
	if !user.HasPassword {
		return &session.Error{
			Code:    session.CodeForbidden,
			Field:   "password",
			Message: "this user has no password here: change it in the external directory, or ask an admin to set one",
		}
	}
	checked, err := s.checkPassword(ctx, passwordCheck{
		user: put.Name, password: *ch.CurrentPassword, address: c.Address, confirmsSession: true,
	})
	if session.CodeOf(err) == session.CodeUnauthenticated {
		return &session.Error{
			Code:    session.CodeForbidden,
			Field:   "current_password",
			Message: "the current password is wrong",
		}
	}
	if err != nil {
		return err
	}
	s.refundUnusedLoginAttempt(ctx, checked.attempt) // only a complete login makes the network known
	if put.ExpectedVersion == nil {
		put.ExpectedVersion = &checked.account.Version
	}
	return nil
}
