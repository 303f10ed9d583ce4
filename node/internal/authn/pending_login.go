package authn

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// resumePendingLogin is verifyPassword for the token of a pending login. The attempt is counted for the second factor.
func (pw *Passwords) resumePendingLogin(ctx context.Context, c PasswordCheck) (PasswordResult, error) {
	pending, err := pw.factors.openToken(ctx, purposeLogin, c.Proof.Token, c.User, c.Audience)
	if err == nil {
		err = pw.throttle.check(ctx, c)
	}
	if err != nil {
		return PasswordResult{}, err
	}
	attempt, err := pw.throttle.takeAttempt(ctx, c)
	if err != nil {
		return PasswordResult{}, err
	}
	account, _ := Account(pw.fsm, c.User)
	if account.Version != pending.AccountVersion || (pending.Password.External && !pw.HasDirectory()) {
		pw.throttle.Refund(ctx, attempt)
		return PasswordResult{}, contract.ErrPendingLoginExpired()
	}
	return PasswordResult{Result: pending.Password, Account: account, Attempt: attempt, resumed: pending}, nil
}

// promptForSecondFactor returns rejected with the prompt that continues the login, or the error that prevents one.
func (pw *Passwords) promptForSecondFactor(
	ctx context.Context, c PasswordCheck, checked PasswordResult, rejected *session.Error,
) (err error) {
	prompt := &contract.SecondFactorPrompt{}
	if _, atSite := c.Audience.Site(); atSite {
		pending := checked.resumed // a wrong code does not extend the expiry
		if pending == nil {
			if c.Digest == nil {
				pw.Rehash(ctx, c.Password, checked) // the password does not come again
			}
			if pending, err = pw.factors.newToken(purposeLogin, c.User, c.Audience); err != nil {
				return err
			}
			pending.AccountVersion, pending.Password = checked.Account.Version, checked.Result
			pending.SetupTokenHash = contract.HashSetupToken(c.Proof.SetupLink)
		}
		if prompt, err = pw.factors.newPrompt(ctx, pending); err != nil {
			return err
		}
	}
	prompt.Roles = checked.Account.Roles
	if checked.Account.Name == "" {
		prompt.Roles = checked.Roles
	}
	rejected.Err = prompt
	return rejected
}

// IsSecondFactorOutstanding reports whether err only asks for a second factor, so that the login has not failed.
func IsSecondFactorOutstanding(err error) bool {
	return errors.Is(err, contract.ErrSecondFactorRequired())
}
