package authn

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// The token of a prompt stands for a password, and names roles and groups. The seal key only hides it, because the
// passphrase and a backup yield that key. The challenge secret of the hour, which no backup holds, signs it.
//
// Sealed, a token is the start of that hour in Unix milliseconds (big-endian), the signature and the content.
const (
	hourBytes        = 8
	tokenHeaderBytes = hourBytes + sha256.Size
)

func signToken(secret []byte, purpose string, content []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	contract.WriteLengthPrefixed(mac, "second factor prompt", purpose, string(content))
	return mac.Sum(nil)
}

// signAndSeal returns the token for content. It writes to the log only if the hour has no secret yet.
func (sf *SecondFactors) signAndSeal(ctx context.Context, purpose string, content []byte) (string, error) {
	if err := sf.sealing.CheckSecondFactorKey(); err != nil {
		return "", err
	}
	point, err := sf.core.AwaitReadConsistency(ctx, contract.Call{})
	if err != nil {
		return "", contract.AsError("read", err)
	}
	hour := auth.ChallengeSecretHour(time.UnixMilli(max(point.TimeMS, sf.fsm.ClockMS())).UTC())
	secret, err := sf.challenges.secret(ctx, hour)
	if err != nil {
		return "", err
	}
	header := binary.BigEndian.AppendUint64(nil, uint64(hour.UnixMilli()))
	return sf.sealing.SealToken(purpose, slices.Concat(header, signToken(secret, purpose, content), content))
}

// openAndVerify is the inverse of signAndSeal. It returns contract.ErrPendingLoginExpired for any invalid token.
func (sf *SecondFactors) openAndVerify(ctx context.Context, purpose, token string) ([]byte, error) {
	signed, ok := sf.sealing.OpenToken(purpose, token)
	if !ok || len(signed) < tokenHeaderBytes {
		return nil, contract.ErrPendingLoginExpired()
	}
	if err := sf.core.CatchUp(ctx); err != nil { // another node may just have stored the secret
		return nil, err
	}
	secret, err := sf.challenges.openSecret(time.UnixMilli(int64(binary.BigEndian.Uint64(signed))).UTC())
	if err != nil {
		return nil, err
	}
	signature, content := signed[hourBytes:tokenHeaderBytes], signed[tokenHeaderBytes:]
	if secret == nil || !hmac.Equal(signature, signToken(secret, purpose, content)) {
		return nil, contract.ErrPendingLoginExpired()
	}
	return content, nil
}
