package service

import (
	"context"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// rightDigest tells whether a digest is the user's. A user without a verifier costs the same.
func (s *Service) rightDigest(user fsm.UserRecord, d *session.Digest) (bool, error) {
	known := len(user.Verifier) > 0
	stored := make([]byte, 16)
	if known {
		var err error
		if stored, err = s.sealing.OpenVerifier(user.Name, user.Verifier); err != nil {
			return false, err
		}
	} else if key, err := s.sealing.Active(); err == nil {
		decoy := append(fsm.SealHeader(key.ID), make([]byte, fsm.MaxVerifierBytes-len(fsm.SealHeader(key.ID)))...)
		_, _ = s.sealing.OpenVerifier(user.Name, decoy)
	}
	if d.MD5 != "" {
		return auth.IsPasswordMD5(stored, d.MD5) && known, nil
	}
	return auth.IsResponse(stored, d.Challenge, d.Response) && known, nil
}

// fillVerifier says what a change of a user means for log-ins by MD5: those need a seal key before they are allowed,
// and a new password brings its verifier along. Where that cannot be sealed at the moment the password is changed
// nevertheless, and the next log-in with it makes up for that.
func (s *Service) fillVerifier(ch session.UserChange, put *fsmpb.PutUser) error {
	put.Md5Login = ch.MD5Login
	wanted := ch.MD5Login != nil && *ch.MD5Login
	if wanted {
		if _, err := s.sealing.Active(); err != nil {
			return session.ErrNoMD5Login()
		}
	} else if ch.MD5Login == nil {
		user, _ := s.account(put.Name)
		wanted = user.MD5Login
	}
	if !wanted || ch.Password == nil && put.NewName == "" {
		return nil
	}
	sealed, err := s.verifierAfter(ch, put)
	if err != nil {
		s.logger.Warn(
			"a user's log-ins by MD5 have to wait for its next log-in with the password itself",
			slog.String("user", put.Name),
			slog.Any("error", err),
		)
		return nil
	}
	put.Md5Verifier = sealed
	return nil
}

// verifierAfter seals the MD5 of a user's password for a new password, a new name, or both; nil where there is none. A
// verifier that was there is bound to the record that it was read from.
func (s *Service) verifierAfter(ch session.UserChange, put *fsmpb.PutUser) ([]byte, error) {
	if ch.Password != nil {
		return s.sealing.SealVerifier(nameAfter(put), *ch.Password)
	}
	user, _ := s.account(put.Name)
	if len(user.Verifier) == 0 {
		return nil, nil
	}
	if put.ExpectedVersion == nil {
		put.ExpectedVersion = &user.Version
	}
	return s.sealing.RenameVerifier(put.Name, put.NewName, user.Verifier)
}

// rehashIfNeeded stores what should be kept of a password that was just verified and is not: a hash of today's costs,
// and the verifier of a user that may log in by MD5. It is done when the request has succeeded, and a failure is left
// to the next one.
func (s *Service) rehashIfNeeded(ctx context.Context, password string, checked checkedPassword) {
	upgrade := &fsmpb.UpgradePassword{User: checked.account.Name, ExpectedVersion: checked.account.Version}
	var err error
	if checked.Outdated {
		upgrade.PasswordHash, err = s.config.Hasher.Hash(ctx, password)
	}
	if err == nil && checked.account.MD5Login && len(checked.account.Verifier) == 0 && !checked.Outside {
		upgrade.Md5Verifier, err = s.sealing.SealVerifier(checked.account.Name, password)
	}
	if upgrade.PasswordHash != "" || len(upgrade.Md5Verifier) > 0 {
		_, _, err = s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_UpgradePassword{UpgradePassword: upgrade}})
	}
	if err != nil {
		s.logger.Debug(
			"what is kept of a password was not brought up to date; the next log-in tries again",
			slog.Any("error", err),
		)
	}
}
