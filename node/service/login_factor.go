package service

import (
	"context"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

// maxFactorAttempts bounds the attempts to use a code while other logins of the user change the second factors.
const maxFactorAttempts = 4

// verifyCredentials verifies the password, or the token of a pending login, and then the second factor. Every use of a
// password comes through here, so no protocol can avoid the second factor (docs/adr/0111).
func (s *Service) verifyCredentials(ctx context.Context, c passwordCheck) (passwordCheckResult, error) {
	verifyFirstFactor := s.verifyPassword
	if c.proof.Token != "" {
		verifyFirstFactor = s.resumePendingLogin
	}
	checked, err := verifyFirstFactor(ctx, c)
	if err != nil || c.confirmsSession {
		return checked, err
	}
	factors := s.fsm.SecondFactors(c.user)
	policies := slices.Concat(checked.Policies, []string{c.policy})
	if factors == nil && !s.isSecondFactorRequired(c.user, policies...) {
		if checked.resumed != nil { // the token is outdated, or was forged with a stolen seal key
			s.refundUnusedLoginAttempt(ctx, checked.attempt)
			return passwordCheckResult{}, contract.ErrPendingLoginExpired()
		}
		checked.passwordOnly = true
		return checked, nil
	}
	checked.recoveryCodes, err = s.verifySecondFactor(ctx, c, checked, factors)
	switch {
	case err == nil:
		return checked, nil
	case errors.Is(err, contract.ErrWrongSecondFactor()): // the attempt stays counted
		s.failures.report(c.user, c.address, fsmpb.LoginFailed_REASON_SECOND_FACTOR)
	default:
		s.refundUnusedLoginAttempt(ctx, checked.attempt) // the network does not become known
	}
	if rejected, ok := errors.AsType[*session.Error](err); ok && rejected.Field == session.FieldCode {
		err = s.promptForSecondFactor(ctx, c, checked, rejected)
	}
	return passwordCheckResult{}, err
}

// isSecondFactorRequired reports whether any of the user's own policies, or of the further ones, requires a second
// factor. All of them count, or the user could choose the weakest.
func (s *Service) isSecondFactorRequired(user string, further ...string) bool {
	account, _ := s.lookupAccount(user)
	if len(account.Policies) == 0 {
		account.Policies = []string{session.DefaultPolicyName}
	}
	return slices.ContainsFunc(slices.Concat(account.Policies, further), func(name string) bool {
		p, _ := s.fsm.Policy(name)
		return p.SecondFactorRequired
	})
}

// resumePendingLogin is verifyPassword for the token of a pending login. The attempt is counted for the second factor.
func (s *Service) resumePendingLogin(ctx context.Context, c passwordCheck) (passwordCheckResult, error) {
	pending, err := s.openFactorToken(purposeLogin, c.proof.Token, c.user, c.audience)
	if err == nil {
		err = s.checkThrottle(ctx, c)
	}
	if err != nil {
		return passwordCheckResult{}, err
	}
	attempt, err := s.countLoginAttempt(ctx, c)
	if err != nil {
		return passwordCheckResult{}, err
	}
	account, _ := s.lookupAccount(c.user)
	if account.Version != pending.AccountVersion {
		s.refundUnusedLoginAttempt(ctx, attempt)
		return passwordCheckResult{}, contract.ErrPendingLoginExpired()
	}
	return passwordCheckResult{Result: pending.Password, account: account, attempt: attempt, resumed: pending}, nil
}

// verifySecondFactor verifies and consumes the proof of a login. If factors is nil, the proof enrolls the user's first
// factor, and the new recovery codes are returned.
func (s *Service) verifySecondFactor(
	ctx context.Context, c passwordCheck, checked passwordCheckResult, factors *fsmpb.SecondFactors,
) (recoveryCodes []string, err error) {
	put := &fsmpb.PutSecondFactors{User: c.user, Caller: &fsmpb.Caller{
		Address:  addressBytes(c.address),
		Verified: &fsmpb.VerifiedUser{User: c.user, UserVersion: checked.account.Version, External: checked.External},
	}}
	pending := checked.resumed
	for range maxFactorAttempts {
		switch {
		case pending != nil && pending.FactorsVersion != factors.GetVersion():
			return nil, contract.ErrPendingLoginExpired()
		case factors == nil && pending == nil:
			return nil, contract.ErrEnrollmentRequired()
		case factors == nil:
			put.ExceptId = c.sessionID
			return s.enroll(ctx, put, pending, c.proof)
		case c.proof.Code == "" && c.proof.Passkey == "":
			return nil, contract.ErrSecondFactorRequired()
		}
		put.Factors, put.ExpectedVersion = factors, ptr(factors.Version)
		if put.Reason, err = s.useSecondFactor(factors, pending, c.proof); err != nil {
			return nil, err
		}
		if stored, err := s.putSecondFactors(ctx, put); stored || err != nil {
			return nil, err
		}
		factors = s.fsm.SecondFactors(c.user)
	}
	return nil, contract.ErrUserChanged()
}

// useSecondFactor verifies a proof and records its use in factors. pending may be nil.
func (s *Service) useSecondFactor(
	factors *fsmpb.SecondFactors, pending *factorToken, proof session.SecondFactorProof,
) (fsmpb.PutSecondFactors_Reason, error) {
	reason, valid := fsmpb.PutSecondFactors_REASON_USED, false
	switch {
	case proof.Passkey != "":
		valid = pending != nil && pending.ceremony(factors).Authenticate(proof.Passkey)
	case !secondfactor.IsTOTPCode(proof.Code):
		reason, valid = fsmpb.PutSecondFactors_REASON_RECOVERY_CODE_USED, secondfactor.UseRecoveryCode(factors, proof.Code)
	case len(factors.SealedTotpSecret) > 0:
		secret, err := s.sealing.OpenTOTPSecret(factors.Handle, factors.SealedTotpSecret)
		if err != nil {
			return reason, err
		}
		valid = secondfactor.UseTOTPCode(factors, secret, proof.Code, timeFromMS(s.core.NowMS()))
	}
	if !valid {
		return reason, contract.ErrWrongSecondFactor()
	}
	return reason, nil
}

// promptForSecondFactor returns rejected with the prompt that continues the login, or the error that prevents one.
func (s *Service) promptForSecondFactor(
	ctx context.Context, c passwordCheck, checked passwordCheckResult, rejected *session.Error,
) (err error) {
	prompt := &contract.SecondFactorPrompt{}
	if _, atSite := c.audience.Site(); atSite {
		pending := checked.resumed // a wrong code does not extend the expiry
		if pending == nil {
			if c.digest == nil {
				s.rehashIfNeeded(ctx, c.password, checked) // the password does not come again
			}
			if pending, err = s.newFactorToken(purposeLogin, c.user, c.audience); err != nil {
				return err
			}
			pending.AccountVersion, pending.Password = checked.account.Version, checked.Result
		}
		if prompt, err = s.newPrompt(pending); err != nil {
			return err
		}
	}
	if prompt.Roles = checked.account.Roles; checked.account.Name == "" {
		prompt.Roles = checked.Roles
	}
	rejected.Err = prompt
	return rejected
}

// isSecondFactorOutstanding reports whether err only asks for a second factor, so that the login has not failed.
func isSecondFactorOutstanding(err error) bool {
	return errors.Is(err, contract.ErrSecondFactorRequired()) || errors.Is(err, contract.ErrEnrollmentRequired())
}
