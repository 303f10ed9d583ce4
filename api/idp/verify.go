package idp

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/coreos/go-oidc/v3/oidc"
)

// errUnverified replaces the errors of go-oidc, whose messages can contain claims.
var errUnverified = errors.New("the token is not the provider's, or a claim is invalid")

// verifiedToken is a token that the provider has signed.
type verifiedToken struct {
	*oidc.IDToken
	claims claimSet
}

// verifyToken checks a signed token as config says. Any error but errUnverified is transient.
//
// Any client can keep the provider's keys in the cache, so they may predate the token's key. A token is therefore
// rejected only by keys that were fetched after its arrival.
func (p *provider) verifyToken(
	ctx context.Context, metadata *providerMetadata, config *oidc.Config, raw string,
) (verifiedToken, error) {
	arrival := p.config.Now()
	keys, err := p.knownOrFetchedKeys(ctx, metadata)
	if err != nil {
		return verifiedToken{}, err
	}
	token, err := verify(ctx, keys.verifier(ctx, metadata, config), raw)
	if errors.Is(err, errUnverified) && keys.began.Before(arrival) {
		rejectedBy := keys
		if keys, err = p.fetchKeys(ctx, metadata, arrival); err != nil {
			return verifiedToken{}, err
		}
		if bytes.Equal(keys.document.body, rejectedBy.document.body) {
			return verifiedToken{}, errUnverified
		}
		token, err = verify(ctx, keys.verifier(ctx, metadata, config), raw)
	}
	if err == nil {
		p.rememberKeys(keys)
	}
	return token, err
}

// verify computes within the decoding slot of ctx.
func verify(ctx context.Context, verifier *oidc.IDTokenVerifier, raw string) (verifiedToken, error) {
	if err := decodingSlotOf(ctx).acquireFor(len(raw)); err != nil {
		return verifiedToken{}, err
	}
	var claims claimSet
	if token, err := verifier.Verify(ctx, raw); err == nil && token.Claims(&claims) == nil {
		return verifiedToken{token, claims}, nil
	}
	return verifiedToken{}, cmp.Or(ctx.Err(), errUnverified)
}
