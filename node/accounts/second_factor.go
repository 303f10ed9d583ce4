package accounts

import (
	"context"
	"encoding/base64"
	"io"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

// SecondFactorService lets users and admins manage second factors. Package authn verifies them at login.
type SecondFactorService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	factors    *authn.SecondFactors
	random     io.Reader
}

// authorizeOwner admits a non-permanent session whose user has logged in with a password, and with a second factor if
// there is one, within contract.RecentLogin. Errors: CodeForbidden, CodeReauthenticate.
func (s *SecondFactorService) authorizeOwner(ctx context.Context, c contract.Call) (*access.Principal, error) {
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAccount)
	if err != nil {
		return nil, err
	}
	byPassword := slices.Contains(p.Session().Methods, session.MethodPassword) ||
		slices.Contains(p.Session().Methods, session.MethodDirectory)
	switch {
	case !byPassword || p.Session().Permanent:
		return nil, contract.ErrSecondFactorForbidden("second factors are for users who log in here with a password")
	case core.Milliseconds(s.core.NowMS()-p.Session().AuthMS) > contract.RecentLogin:
		return nil, contract.ErrReauthenticationRequired()
	case !p.Session().SecondFactor && s.fsm.SecondFactors(p.Session().User) != nil:
		return nil, contract.ErrSessionLacksSecondFactor()
	}
	return p, nil
}

// authorizeEnrollment is authorizeOwner for a user who has a second factor already.
func (s *SecondFactorService) authorizeEnrollment(ctx context.Context, c contract.Call) (*access.Principal, error) {
	p, err := s.authorizeOwner(ctx, c)
	if err == nil && s.fsm.SecondFactors(p.Session().User) == nil {
		return nil, contract.ErrSecondFactorForbidden("the first second factor needs a setup link from an admin")
	}
	return p, err
}

// ownFactorsCommand returns the command with which the caller changes its own second factors.
func ownFactorsCommand(p *access.Principal) *fsmpb.PutSecondFactors {
	return &fsmpb.PutSecondFactors{User: p.Session().User, Caller: p.CallerOrOwner(contract.ScopeAdmin)}
}

// ListSecondFactors returns the caller's second factors. Like the other methods for a user's own factors, it needs a
// password login (else CodeForbidden) within contract.RecentLogin (else CodeReauthenticate).
func (s *SecondFactorService) ListSecondFactors(
	ctx context.Context, c contract.Call,
) (contract.SecondFactorList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeOwner(ctx, c)
	if err != nil {
		return contract.SecondFactorList{}, err
	}
	return s.toSecondFactorList(s.fsm.SecondFactors(p.Session().User)), nil
}

// GetSecondFactors returns the second factors of a user, who needs no account. It requires ScopeRead.
func (s *SecondFactorService) GetSecondFactors(
	ctx context.Context, c contract.Call, name string,
) (contract.SecondFactorList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.FoldOwner(name)
	if err == nil {
		_, err = s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	}
	if err != nil {
		return contract.SecondFactorList{}, err
	}
	return s.toSecondFactorList(s.fsm.SecondFactors(folded)), nil
}

func (s *SecondFactorService) toSecondFactorList(factors *fsmpb.SecondFactors) contract.SecondFactorList {
	list := contract.SecondFactorList{RecoveryCodes: len(factors.GetRecoveryHashes())}
	if len(factors.GetSealedTotpSecret()) > 0 {
		list.Items = append(list.Items, contract.SecondFactor{ID: contract.FactorTOTP})
	}
	for _, k := range factors.GetPasskeys() {
		list.Items = append(list.Items,
			contract.SecondFactor{ID: passkeyID(k), Label: k.Label, Host: k.Host, CreatedAt: s.core.WallTime(k.CreatedMs)})
	}
	return list
}

func passkeyID(k *fsmpb.Passkey) string { return base64.RawURLEncoding.EncodeToString(k.Id) }

// BeginEnrollment returns the prompt for a further second factor of the caller, who must be at a site. CodeForbidden:
// the caller has none, and needs a setup link.
func (s *SecondFactorService) BeginEnrollment(
	ctx context.Context, c contract.Call,
) (*contract.SecondFactorPrompt, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeEnrollment(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, atSite := c.Audience.Site(); !atSite {
		return nil, contract.ErrOutsideAudience()
	}
	return s.factors.BeginEnrollment(ctx, p.Session().User, c.Audience)
}

// FinishEnrollment adds the passkey, or sets the TOTP secret, for which proof answers a prompt of BeginEnrollment.
// Errors: contract.ErrWrongSecondFactor with the same prompt, contract.ErrPendingLoginExpired.
func (s *SecondFactorService) FinishEnrollment(
	ctx context.Context, c contract.Call, proof session.SecondFactorProof,
) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeEnrollment(ctx, c)
	if err != nil {
		return err
	}
	return s.factors.FinishEnrollment(ctx, ownFactorsCommand(p), c.Audience, proof)
}

// RemoveSecondFactor removes the caller's factor with the given contract.SecondFactor.ID, and with the last one the
// recovery codes. Errors: CodeNotFound, CodeForbidden (it is the last one, and a policy requires one).
func (s *SecondFactorService) RemoveSecondFactor(ctx context.Context, c contract.Call, id string) error {
	return s.changeOwnFactors(ctx, c, func(p *access.Principal, put *fsmpb.PutSecondFactors) error {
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
		case s.factors.Required(p.Session().User, p.Session().Policy):
			return contract.ErrSecondFactorForbidden("a second factor is required: add another one before you remove this one")
		default:
			put.Factors = nil
		}
		return nil
	})
}

// ReplaceRecoveryCodes returns new recovery codes for the caller, and invalidates the earlier ones. CodeNotFound: the
// caller has no second factor.
func (s *SecondFactorService) ReplaceRecoveryCodes(ctx context.Context, c contract.Call) (codes []string, err error) {
	err = s.changeOwnFactors(ctx, c, func(_ *access.Principal, put *fsmpb.PutSecondFactors) (err error) {
		put.Reason = fsmpb.PutSecondFactors_REASON_RECOVERY_CODES_REPLACED
		if codes, err = secondfactor.ReplaceRecoveryCodes(put.Factors, s.random); err != nil {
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
func (s *SecondFactorService) changeOwnFactors(
	ctx context.Context, c contract.Call, change func(*access.Principal, *fsmpb.PutSecondFactors) error,
) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeOwner(ctx, c)
	if err != nil {
		return err
	}
	put := ownFactorsCommand(p)
	if put.Factors = s.fsm.SecondFactors(put.User); put.Factors == nil {
		return errNoSecondFactor()
	}
	put.ExpectedVersion = new(put.Factors.Version)
	if err := change(p, put); err != nil {
		return err
	}
	stored, err := s.factors.Put(ctx, put)
	if err == nil && !stored {
		return contract.ErrUserChanged()
	}
	return err
}

// ResetSecondFactors removes all second factors of a user, who needs no account. It requires role admin. CodeNotFound:
// the user has none.
func (s *SecondFactorService) ResetSecondFactors(
	ctx context.Context, c contract.Call, name string,
) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	put := &fsmpb.PutSecondFactors{
		User: folded, Reason: fsmpb.PutSecondFactors_REASON_RESET, Caller: p.Caller(contract.ScopeAdmin),
	}
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutSecondFactors{PutSecondFactors: put}})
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
