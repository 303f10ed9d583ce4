package authn

import (
	"context"
	"encoding/json"
	"io"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

// The purposes of a factorToken. A token cannot be opened for another purpose.
const (
	purposeLogin      = "pending login" // it stands for the password
	purposeEnrollment = "enrollment"    // it accompanies a session
)

// factorToken is the state between a prompt for a second factor and its answer. The browser holds it, sealed, so it
// needs no storage and works at every node.
type factorToken struct {
	Purpose  string `json:"-"`
	User     string
	Audience session.Audience
	ExpiryMS int64
	// FactorsVersion must still be current. Every accepted answer changes the version, so a token works once.
	FactorsVersion uint64
	Challenge      []byte // for a passkey
	Handle         []byte // of the user's second factors, or for the first one
	TOTPSecret     []byte // to enroll; nil = the prompt asks for an enrolled factor

	// Of a pending login: the result of the password check, and the account version that it applies to.
	Password       auth.Result
	AccountVersion uint64
	SetupTokenHash []byte // of the setup link that allows a first factor
}

func (t *factorToken) ceremony(factors *fsmpb.SecondFactors) secondfactor.Ceremony {
	host, _ := t.Audience.Site()
	return secondfactor.Ceremony{Host: host, User: t.User, Challenge: t.Challenge, Factors: factors}
}

// newToken returns a token that asks for an enrolled factor at a login, and otherwise for a new one.
func (sf *SecondFactors) newToken(purpose, user string, audience session.Audience) (*factorToken, error) {
	const challengeEnd, handleEnd = secondfactor.ChallengeBytes, secondfactor.ChallengeBytes + secondfactor.HandleBytes
	random := make([]byte, handleEnd+secondfactor.TOTPSecretBytes)
	if _, err := io.ReadFull(sf.random, random); err != nil {
		return nil, contract.ErrInternal("generate challenge", err)
	}
	t := &factorToken{
		Purpose: purpose, User: user, Audience: audience,
		ExpiryMS:  sf.core.NowMS() + contract.PendingLoginLifetime.Milliseconds(),
		Challenge: random[:challengeEnd], Handle: random[challengeEnd:handleEnd], TOTPSecret: random[handleEnd:],
	}
	if factors := sf.fsm.SecondFactors(user); factors != nil {
		t.FactorsVersion, t.Handle = factors.Version, factors.Handle
		if purpose == purposeLogin {
			t.TOTPSecret = nil
		}
	}
	return t, nil
}

// openToken returns contract.ErrPendingLoginExpired unless text is an unexpired token for these arguments.
func (sf *SecondFactors) openToken(
	ctx context.Context, purpose, text, user string, audience session.Audience,
) (*factorToken, error) {
	t := &factorToken{Purpose: purpose}
	content, err := sf.openAndVerify(ctx, purpose, text)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(content, t) != nil {
		return nil, contract.ErrPendingLoginExpired()
	}
	if t.User != user || t.Audience != audience || t.ExpiryMS <= sf.core.NowMS() {
		return nil, contract.ErrPendingLoginExpired()
	}
	return t, nil
}

// factorsOrEmpty returns the second factors of the token's user, or an empty record with the token's handle.
func (sf *SecondFactors) factorsOrEmpty(t *factorToken) *fsmpb.SecondFactors {
	if factors := sf.fsm.SecondFactors(t.User); factors != nil {
		return factors
	}
	return &fsmpb.SecondFactors{Handle: t.Handle}
}

// newPrompt seals t and returns its prompt.
func (sf *SecondFactors) newPrompt(ctx context.Context, t *factorToken) (*contract.SecondFactorPrompt, error) {
	content, _ := json.Marshal(t) // plain data
	token, err := sf.signAndSeal(ctx, t.Purpose, content)
	if err != nil {
		return nil, err
	}
	factors := sf.factorsOrEmpty(t)
	ceremony := t.ceremony(factors)
	p := &contract.SecondFactorPrompt{Token: token, Enroll: t.TOTPSecret != nil,
		HasTOTP: len(factors.SealedTotpSecret) > 0}
	if !p.Enroll {
		p.PasskeyOptions = ceremony.RequestOptions()
		return p, nil
	}
	if len(factors.Passkeys) < contract.MaxPasskeys {
		p.PasskeyOptions = ceremony.CreationOptions()
	}
	if err := sf.addTOTPSecret(ctx, p, t, ceremony.Host); err != nil {
		return nil, err
	}
	return p, nil
}
