package service

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

// authorizeFactorOwner admits a non-permanent session whose user has logged in with a password, and so with any
// enrolled factor, within contract.RecentLogin. Errors: CodeForbidden, CodeReauthenticate.
func (s *Service) authorizeFactorOwner(ctx context.Context, c contract.Call) (*principal, error) {
	p, err := s.authenticateAs(ctx, c, contract.ScopeAccount)
	if err != nil {
		return nil, err
	}
	byPassword := slices.Contains(p.record.Methods, session.MethodPassword) ||
		slices.Contains(p.record.Methods, session.MethodDirectory)
	switch {
	case !byPassword || p.record.Permanent:
		return nil, contract.ErrSecondFactorForbidden("second factors are for users who log in here with a password")
	case milliseconds(s.core.NowMS()-p.record.AuthMS) > contract.RecentLogin:
		return nil, contract.ErrReauthenticationRequired()
	}
	return p, nil
}

// ownFactorsCommand returns the command with which the caller changes its own second factors.
func (p *principal) ownFactorsCommand() *fsmpb.PutSecondFactors {
	return &fsmpb.PutSecondFactors{
		User: p.record.User, Caller: p.toCallerOrOwnerProto(contract.ScopeAdmin), ExceptId: p.record.ID[:],
	}
}

// ListSecondFactors returns the caller's second factors. Like the other methods for a user's own factors, it needs a
// password login (else CodeForbidden) within contract.RecentLogin (else CodeReauthenticate).
func (s *Service) ListSecondFactors(ctx context.Context, c contract.Call) (contract.SecondFactorList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeFactorOwner(ctx, c)
	if err != nil {
		return contract.SecondFactorList{}, err
	}
	return toSecondFactorList(s.fsm.SecondFactors(p.record.User)), nil
}

// GetSecondFactors returns the second factors of a user, who needs no account. It requires ScopeRead.
func (s *Service) GetSecondFactors(
	ctx context.Context, c contract.Call, name string,
) (contract.SecondFactorList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.FoldOwner(name)
	if err == nil {
		_, err = s.authorizeRead(ctx, c, contract.ScopeRead)
	}
	if err != nil {
		return contract.SecondFactorList{}, err
	}
	return toSecondFactorList(s.fsm.SecondFactors(folded)), nil
}

func toSecondFactorList(factors *fsmpb.SecondFactors) contract.SecondFactorList {
	list := contract.SecondFactorList{RecoveryCodes: len(factors.GetRecoveryHashes())}
	if len(factors.GetSealedTotpSecret()) > 0 {
		list.Items = append(list.Items, contract.SecondFactor{ID: contract.FactorTOTP})
	}
	for _, k := range factors.GetPasskeys() {
		list.Items = append(list.Items,
			contract.SecondFactor{ID: passkeyID(k), Label: k.Label, Host: k.Host, CreatedAt: timeFromMS(k.CreatedMs)})
	}
	return list
}

func passkeyID(k *fsmpb.Passkey) string { return base64.RawURLEncoding.EncodeToString(k.Id) }

// BeginEnrollment returns the prompt for a new second factor of the caller, who must be at a site. It writes nothing.
// CodeForbidden: the cluster has no seal key.
func (s *Service) BeginEnrollment(ctx context.Context, c contract.Call) (*contract.SecondFactorPrompt, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeFactorOwner(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, atSite := c.Audience.Site(); !atSite {
		return nil, contract.ErrOutsideAudience()
	}
	t, err := s.newFactorToken(purposeEnrollment, p.record.User, c.Audience)
	if err != nil {
		return nil, err
	}
	return s.newPrompt(t)
}

// FinishEnrollment adds the passkey, or sets the TOTP secret, for which proof answers a prompt of BeginEnrollment. A
// user's first factor yields recovery codes, and revokes the user's other non-permanent sessions. Errors:
// contract.ErrWrongSecondFactor with the same prompt, contract.ErrPendingLoginExpired.
func (s *Service) FinishEnrollment(
	ctx context.Context, c contract.Call, proof session.SecondFactorProof,
) (recoveryCodes []string, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeFactorOwner(ctx, c)
	if err != nil {
		return nil, err
	}
	t, err := s.openFactorToken(purposeEnrollment, proof.Token, p.record.User, c.Audience)
	if err != nil {
		return nil, err
	}
	recoveryCodes, err = s.enroll(ctx, p.ownFactorsCommand(), t, proof)
	if wrong := contract.ErrWrongSecondFactor(); errors.Is(err, wrong) {
		if wrong.Err, err = s.newPrompt(t); err == nil {
			err = wrong
		}
	}
	return recoveryCodes, err
}

// enroll completes and submits put with the factor that proof establishes for t.
func (s *Service) enroll(
	ctx context.Context, put *fsmpb.PutSecondFactors, t *factorToken, proof session.SecondFactorProof,
) (recoveryCodes []string, err error) {
	put.Factors, put.ExpectedVersion, put.Reason = s.factorsOrEmpty(t), &t.FactorsVersion,
		fsmpb.PutSecondFactors_REASON_ENROLLED
	if err := s.addSecondFactor(put.Factors, t, proof); err != nil {
		return nil, err
	}
	if t.FactorsVersion == 0 {
		if recoveryCodes, err = secondfactor.ReplaceRecoveryCodes(put.Factors, s.config.Random); err != nil {
			return nil, contract.ErrInternal("enroll a second factor", err)
		}
	}
	switch stored, err := s.putSecondFactors(ctx, put); {
	case err != nil:
		return nil, err
	case !stored:
		return nil, contract.ErrPendingLoginExpired()
	}
	return recoveryCodes, nil
}

func (s *Service) addSecondFactor(f *fsmpb.SecondFactors, t *factorToken, proof session.SecondFactorProof) (err error) {
	if proof.Passkey == "" {
		f.TotpStep = 0 // the last used time step belongs to the previous secret
		if !secondfactor.UseTOTPCode(f, t.TOTPSecret, proof.Code, timeFromMS(s.core.NowMS())) {
			return contract.ErrWrongSecondFactor()
		}
		f.SealedTotpSecret, err = s.sealing.SealTOTPSecret(f.Handle, t.TOTPSecret)
		return err
	}
	if len(f.Passkeys) >= contract.MaxPasskeys {
		return session.TooLarge(contract.FieldSecondFactor, "a user has at most %d passkeys", contract.MaxPasskeys)
	}
	if err := contract.ValidateLabel(proof.Label); err != nil {
		return err
	}
	passkey := t.ceremony(f).Register(proof.Passkey)
	if passkey == nil {
		return contract.ErrWrongSecondFactor()
	}
	passkey.Label, passkey.CreatedMs = proof.Label, s.core.NowMS()
	return nil
}

// RemoveSecondFactor removes the caller's factor with the given contract.SecondFactor.ID, and with the last one the
// recovery codes. Errors: CodeNotFound, CodeForbidden (it is the last one, and a policy requires one).
func (s *Service) RemoveSecondFactor(ctx context.Context, c contract.Call, id string) error {
	return s.changeOwnFactors(ctx, c, func(p *principal, put *fsmpb.PutSecondFactors) error {
		f, before := put.Factors, put.Factors.SizeVT()
		put.Reason = fsmpb.PutSecondFactors_REASON_REMOVED
		f.Passkeys = slices.DeleteFunc(f.Passkeys, func(k *fsmpb.Passkey) bool { return passkeyID(k) == id })
		if id == contract.FactorTOTP {
			f.SealedTotpSecret = nil
		}
		switch {
		case f.SizeVT() == before:
			return errNoSecondFactor()
		case len(f.Passkeys) > 0 || len(f.SealedTotpSecret) > 0:
		case s.isSecondFactorRequired(p.record.User, p.record.Policy):
			return contract.ErrSecondFactorForbidden("a second factor is required: add another one before you remove this one")
		default:
			put.Factors = nil
		}
		return nil
	})
}

// ReplaceRecoveryCodes returns new recovery codes for the caller, and invalidates the earlier ones. CodeNotFound: the
// caller has no second factor.
func (s *Service) ReplaceRecoveryCodes(ctx context.Context, c contract.Call) (codes []string, err error) {
	err = s.changeOwnFactors(ctx, c, func(_ *principal, put *fsmpb.PutSecondFactors) (err error) {
		put.Reason = fsmpb.PutSecondFactors_REASON_RECOVERY_CODES_REPLACED
		if codes, err = secondfactor.ReplaceRecoveryCodes(put.Factors, s.config.Random); err != nil {
			return contract.ErrInternal("replace recovery codes", err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return codes, nil
}

// changeOwnFactors submits the caller's second factors as change has modified them.
func (s *Service) changeOwnFactors(
	ctx context.Context, c contract.Call, change func(*principal, *fsmpb.PutSecondFactors) error,
) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeFactorOwner(ctx, c)
	if err != nil {
		return err
	}
	put := p.ownFactorsCommand()
	if put.Factors = s.fsm.SecondFactors(put.User); put.Factors == nil {
		return errNoSecondFactor()
	}
	put.ExpectedVersion = ptr(put.Factors.Version)
	if err := change(p, put); err != nil {
		return err
	}
	stored, err := s.putSecondFactors(ctx, put)
	if err == nil && !stored {
		return contract.ErrUserChanged()
	}
	return err
}

// ResetSecondFactors removes all second factors of a user, who needs no account. It requires role admin. CodeNotFound:
// the user has none.
func (s *Service) ResetSecondFactors(ctx context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	result, index, err := s.core.Submit(ctx, secondFactorsCommand(&fsmpb.PutSecondFactors{
		User: folded, Reason: fsmpb.PutSecondFactors_REASON_RESET, Caller: p.toCallerProto(contract.ScopeAdmin),
	}))
	if err == nil && result.GetCount() == 0 {
		err = errNoSecondFactor()
	}
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(index), nil
}

func errNoSecondFactor() error {
	return session.Errorf(session.CodeNotFound, "the user has no such second factor")
}

func secondFactorsCommand(put *fsmpb.PutSecondFactors) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_PutSecondFactors{PutSecondFactors: put}}
}

// putSecondFactors submits put. If the expected version is outdated, it returns false once this node has the current
// one.
func (s *Service) putSecondFactors(ctx context.Context, put *fsmpb.PutSecondFactors) (stored bool, err error) {
	result, index, err := s.core.Submit(ctx, secondFactorsCommand(put))
	if err != nil || result.GetCount() == 1 {
		return err == nil, err
	}
	return false, contract.AsError("read second factors", s.log.WaitApplied(ctx, index))
}
