package accounts

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/session"
)

// verifyCurrentPassword checks the current password like a login, including the throttle. It makes the change
// conditional on the user version that was verified.
func (s *UserService) verifyCurrentPassword(
	ctx context.Context, c contract.Call, ch session.UserChange, put *fsmpb.PutUser,
) error {
	if ch.CurrentPassword == nil {
		return session.Invalid("current_password", "the current password is required to change your own password")
	}
	if len(*ch.CurrentPassword) > session.MaxPasswordBytes {
		return session.TooLarge("current_password", "a password has at most %d bytes", session.MaxPasswordBytes)
	}
	user, _ := authn.Account(s.fsm, put.Name)
	if !user.HasPassword {
		return &session.Error{
			Code:    session.CodeForbidden,
			Field:   "password",
			Message: "this user has no password here: change it in the external directory, or ask an admin to set one",
		}
	}
	ctx = batching.WithAttemptsOf(ctx, s.fsm.DescribeKey(c.Key.Hash()))
	checked, err := s.passwords.Check(ctx, authn.PasswordCheck{
		User: put.Name, Password: *ch.CurrentPassword, Address: c.Address, ConfirmsSession: true,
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
	s.throttle.Refund(ctx, checked.Attempt) // only a complete login makes the network known
	if put.ExpectedVersion == nil {
		put.ExpectedVersion = &checked.Account.Version
	}
	return nil
}
