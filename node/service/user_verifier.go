package service

import (
	"context"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// passwordDigestMatches reports whether a login digest matches the user's stored password MD5. It takes the same time
// for a user without one.
func (s *Service) passwordDigestMatches(user fsm.UserRecord, d *session.PasswordDigest) (bool, error) {
	known := len(user.Verifier) > 0
	stored := make([]byte, 16)
	if known {
		var err error
		if stored, err = s.sealing.OpenPasswordMD5(user.Name, user.Verifier); err != nil {
			return false, err
		}
	} else if key, err := s.sealing.ActiveKey(); err == nil {
		decoy := append(fsm.SealedValueHeader(key.ID),
			make([]byte, fsm.MaxVerifierBytes-len(fsm.SealedValueHeader(key.ID)))...)
		_, _ = s.sealing.OpenPasswordMD5(user.Name, decoy)
	}
	if d.MD5 != "" {
		return auth.MatchesPasswordMD5(stored, d.MD5) && known, nil
	}
	return auth.VerifyChallengeResponse(stored, d.Challenge, d.Response) && known, nil
}

// setSealedPasswordMD5 sets the MD5 login fields of a user change. Enabling MD5 logins requires an encryption key, and
// a new password needs a new stored MD5 (the verifier). If that cannot be encrypted now, the password still changes and
// the next password login creates the verifier.
func (s *Service) setSealedPasswordMD5(ch session.UserChange, put *fsmpb.PutUser) error {
	put.Md5Login = ch.MD5Login
	wanted := ch.MD5Login != nil && *ch.MD5Login
	if wanted {
		if _, err := s.sealing.ActiveKey(); err != nil {
			return contract.ErrNoMD5Login()
		}
	} else if ch.MD5Login == nil {
		user, _ := s.lookupAccount(put.Name)
		wanted = user.MD5Login
	}
	if !wanted || ch.Password == nil && put.NewName == "" {
		return nil
	}
	sealed, err := s.sealUpdatedPasswordMD5(ch, put)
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

// sealUpdatedPasswordMD5 returns the encrypted MD5 of a user's password after a change of password or name, or nil if
// there is none. A rename re-encrypts the stored MD5, and makes the change conditional on the user version that it was
// read from.
func (s *Service) sealUpdatedPasswordMD5(ch session.UserChange, put *fsmpb.PutUser) ([]byte, error) {
	if ch.Password != nil {
		return s.sealing.SealPasswordMD5(userNameAfterChange(put), *ch.Password)
	}
	user, _ := s.lookupAccount(put.Name)
	if len(user.Verifier) == 0 {
		return nil, nil
	}
	if put.ExpectedVersion == nil {
		put.ExpectedVersion = &user.Version
	}
	return s.sealing.ResealPasswordMD5ForRename(put.Name, put.NewName, user.Verifier)
}

// rehashIfNeeded upgrades what is stored for a just-verified password: an outdated hash, or a missing MD5 verifier. It
// runs after the request has succeeded; after a failure the next login retries.
func (s *Service) rehashIfNeeded(ctx context.Context, password string, checked passwordCheckResult) {
	if checked.resumed != nil { // the password was verified in an earlier request
		return
	}
	upgrade := &fsmpb.UpgradePassword{User: checked.account.Name, ExpectedVersion: checked.account.Version}
	var err error
	if checked.Outdated {
		upgrade.PasswordHash, err = s.config.Hasher.Hash(ctx, password)
	}
	if err == nil && checked.account.MD5Login && len(checked.account.Verifier) == 0 && !checked.External {
		upgrade.Md5Verifier, err = s.sealing.SealPasswordMD5(checked.account.Name, password)
	}
	if upgrade.PasswordHash != "" || len(upgrade.Md5Verifier) > 0 {
		_, _, err = s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_UpgradePassword{UpgradePassword: upgrade}})
	}
	if err != nil {
		s.logger.Debug(
			"failed to upgrade a password hash or verifier; the next login retries",
			slog.Any("error", err),
		)
	}
}
