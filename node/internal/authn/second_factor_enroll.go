package authn

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

// enroll completes and submits put with the factor that proof establishes for t.
func (sf *SecondFactors) enroll(
	ctx context.Context, put *fsmpb.PutSecondFactors, t *factorToken, proof session.SecondFactorProof,
) (recoveryCodes []string, err error) {
	put.Factors = sf.factorsOrEmpty(t)
	put.ExpectedVersion = &t.FactorsVersion
	put.Reason = fsmpb.PutSecondFactors_REASON_ENROLLED
	if err := sf.add(put.Factors, t, proof); err != nil {
		return nil, err
	}
	if t.FactorsVersion == 0 {
		if recoveryCodes, err = secondfactor.ReplaceRecoveryCodes(put.Factors, sf.random); err != nil {
			return nil, contract.ErrInternal("enroll a second factor", err)
		}
	}
	switch stored, err := sf.Put(ctx, put); {
	case err != nil:
		return nil, err
	case !stored:
		return nil, contract.ErrPendingLoginExpired()
	}
	return recoveryCodes, nil
}

func (sf *SecondFactors) add(f *fsmpb.SecondFactors, t *factorToken, proof session.SecondFactorProof) (err error) {
	if proof.Passkey == "" {
		f.TotpStep = 0 // the last used time step belongs to the previous secret
		if !secondfactor.UseTOTPCode(f, t.TOTPSecret, proof.Code, sf.core.WallTime(sf.core.NowMS())) {
			return contract.ErrWrongSecondFactor()
		}
		f.SealedTotpSecret, err = sf.sealing.SealTOTPSecret(f.Handle, t.TOTPSecret)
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
	passkey.Label, passkey.CreatedMs = proof.Label, sf.core.NowMS()
	return nil
}

// BeginEnrollment returns the prompt for a further second factor of a user at a site.
func (sf *SecondFactors) BeginEnrollment(
	ctx context.Context, user string, audience session.Audience,
) (*contract.SecondFactorPrompt, error) {
	t, err := sf.newToken(purposeEnrollment, user, audience)
	if err != nil {
		return nil, err
	}
	return sf.newPrompt(ctx, t)
}

// FinishEnrollment completes and submits put, which names the user and the caller, with the factor for which proof
// answers a prompt of BeginEnrollment. Errors: contract.ErrWrongSecondFactor with the same prompt,
// contract.ErrPendingLoginExpired.
func (sf *SecondFactors) FinishEnrollment(
	ctx context.Context, put *fsmpb.PutSecondFactors, audience session.Audience, proof session.SecondFactorProof,
) error {
	t, err := sf.openToken(ctx, purposeEnrollment, proof.Token, put.User, audience)
	if err != nil {
		return err
	}
	_, err = sf.enroll(ctx, put, t, proof)
	wrong := contract.ErrWrongSecondFactor()
	if !errors.Is(err, wrong) {
		return err
	}
	prompt, err := sf.newPrompt(ctx, t)
	if err != nil {
		return err
	}
	wrong.Err = prompt
	return wrong
}
