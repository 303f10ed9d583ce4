package accounts

import (
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/session"
)

// setVerifier sets the MD5 login fields of a user change. Enabling MD5 logins requires an encryption key, and a new
// password needs a new stored MD5 (the verifier). If that cannot be encrypted now, the password still changes and the
// next password login creates the verifier.
func (s *UserService) setVerifier(ch session.UserChange, put *fsmpb.PutUser) error {
	put.Md5Login = ch.MD5Login
	wanted := ch.MD5Login != nil && *ch.MD5Login
	if wanted {
		if _, err := s.sealing.ActiveKey(); err != nil {
			return contract.ErrNoMD5Login()
		}
	} else if ch.MD5Login == nil {
		user, _ := authn.Account(s.fsm, put.Name)
		wanted = user.MD5Login
	}
	verifierChanges := ch.Password != nil || put.NewName != ""
	if !wanted || !verifierChanges {
		return nil
	}
	sealed, err := s.sealVerifier(ch, put)
	if err != nil {
		s.logger.Warn(
			"MD5 logins are unavailable for this user until the next password login",
			slog.String("user", put.Name),
			slog.Any("error", err),
		)
		return nil
	}
	put.Md5Verifier = sealed
	return nil
}

// sealVerifier returns the encrypted MD5 of a user's password after a change of password or name, or nil if there is
// none. A rename re-encrypts the stored MD5, and makes the change conditional on the user version that it was read
// from.
func (s *UserService) sealVerifier(ch session.UserChange, put *fsmpb.PutUser) ([]byte, error) {
	if ch.Password != nil {
		return s.sealing.SealPasswordMD5(userNameAfterChange(put), *ch.Password)
	}
	user, _ := authn.Account(s.fsm, put.Name)
	if len(user.Verifier) == 0 {
		return nil, nil
	}
	if put.ExpectedVersion == nil {
		put.ExpectedVersion = &user.Version
	}
	return s.sealing.ResealPasswordMD5ForRename(put.Name, put.NewName, user.Verifier)
}
