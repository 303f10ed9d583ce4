package authn

import (
	"context"
	"io"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

// SecondFactors verifies and enrolls passkeys, authenticator apps and recovery codes.
type SecondFactors struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	sealing    *sealing.Keyring
	challenges *Challenges
	random     io.Reader

	qrCodeSlots *fairqueue.Semaphore // by user
}

// Required reports whether any of the user's own policies, or of the further ones, requires a second factor. All of
// them count, or the user could choose the weakest.
func (sf *SecondFactors) Required(user string, further ...string) bool {
	account, _ := Account(sf.fsm, user)
	if len(account.Policies) == 0 {
		account.Policies = []string{session.DefaultPolicyName}
	}
	return slices.ContainsFunc(slices.Concat(account.Policies, further), func(name string) bool {
		p, _ := sf.fsm.Policy(name)
		return p.SecondFactorRequired
	})
}

// mayEnroll reports whether a login comes with a setup link for the user's first factor. The password alone must not
// enroll one, or its thief would gain a second factor and lock the user out.
func (sf *SecondFactors) mayEnroll(c PasswordCheck) bool {
	if c.Proof.SetupLink == "" {
		return false
	}
	return sf.fsm.SetupSteps(c.User, contract.HashSetupToken(c.Proof.SetupLink), sf.core.NowMS()).SecondFactor
}

// maxFactorAttempts bounds the attempts to use a code while other logins of the user change the second factors.
const maxFactorAttempts = 4

// verify verifies and consumes the proof of a login. If factors is nil, the proof enrolls the user's first factor, and
// the new recovery codes are returned.
func (sf *SecondFactors) verify(
	ctx context.Context, c PasswordCheck, checked PasswordResult, factors *fsmpb.SecondFactors,
) (recoveryCodes []string, err error) {
	put := &fsmpb.PutSecondFactors{User: c.User, Caller: &fsmpb.Caller{
		Address:  core.EncodeAddress(c.Address),
		Verified: &fsmpb.VerifiedUser{User: c.User, UserVersion: checked.Account.Version, External: checked.External},
	}}
	pending := checked.resumed
	for range maxFactorAttempts {
		switch {
		case pending != nil && pending.FactorsVersion != factors.GetVersion():
			return nil, contract.ErrPendingLoginExpired()
		case factors == nil && pending == nil:
			return nil, contract.ErrSecondFactorRequired()
		case factors == nil:
			put.ExceptId, put.SetupTokenHash = c.SessionID, pending.SetupTokenHash
			return sf.enroll(ctx, put, pending, c.Proof)
		case c.Proof.Code == "" && c.Proof.Passkey == "":
			return nil, contract.ErrSecondFactorRequired()
		}
		put.Factors, put.ExpectedVersion = factors, new(factors.Version)
		if put.Reason, err = sf.use(factors, pending, c.Proof); err != nil {
			return nil, err
		}
		if stored, err := sf.Put(ctx, put); stored || err != nil {
			return nil, err
		}
		factors = sf.fsm.SecondFactors(c.User)
	}
	return nil, contract.ErrUserChanged()
}

// use verifies a proof and records its use in factors. pending may be nil.
func (sf *SecondFactors) use(
	factors *fsmpb.SecondFactors, pending *factorToken, proof session.SecondFactorProof,
) (fsmpb.PutSecondFactors_Reason, error) {
	reason, valid := fsmpb.PutSecondFactors_REASON_USED, false
	switch {
	case proof.Passkey != "":
		valid = pending != nil && pending.ceremony(factors).Authenticate(proof.Passkey)
	case !secondfactor.IsTOTPCode(proof.Code):
		reason, valid = fsmpb.PutSecondFactors_REASON_RECOVERY_CODE_USED, secondfactor.UseRecoveryCode(factors, proof.Code)
	case len(factors.SealedTotpSecret) > 0:
		secret, err := sf.sealing.OpenTOTPSecret(factors.Handle, factors.SealedTotpSecret)
		if err != nil {
			return reason, err
		}
		valid = secondfactor.UseTOTPCode(factors, secret, proof.Code, sf.core.WallTime(sf.core.NowMS()))
	}
	if !valid {
		return reason, contract.ErrWrongSecondFactor()
	}
	return reason, nil
}

// Put submits put. If the expected version is outdated, it returns false once this node has the current one.
func (sf *SecondFactors) Put(ctx context.Context, put *fsmpb.PutSecondFactors) (stored bool, err error) {
	result, index, err := sf.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutSecondFactors{PutSecondFactors: put}})
	if err != nil || result.GetCount() == 1 {
		return err == nil, err
	}
	return false, contract.AsError("read second factors", sf.log.WaitApplied(ctx, index))
}
