package idp

import (
	"context"
	"errors"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// errUnverified replaces the errors of go-oidc, whose messages can contain claims.
var errUnverified = errors.New("the token is not the provider's, or a claim is invalid")

// verifyToken checks a signed token as config says. Any error but errUnverified is transient.
//
// Any client can keep the provider's keys in the cache, so they may predate the token's key. A token is therefore
// rejected only by keys that were fetched after its arrival.
func (p *provider) verifyToken(
	ctx context.Context, metadata *oidc.Provider, config *oidc.Config, raw string,
) (*oidc.IDToken, claimSet, error) {
	arrival := p.config.Now()
	token, err := metadata.Verifier(config).Verify(ctx, raw)
	if err != nil {
		decodingSlotOf(ctx).release() // before the wait for newer keys
		if wait, isStale := p.documents.staleFor(ctx, keysURL(metadata), arrival); isStale {
			if err := awaitTurnAfter(ctx, wait); err != nil {
				return nil, nil, err
			}
			if err := decodingSlotOf(ctx).acquireFor(len(raw)); err != nil {
				return nil, nil, err
			}
			// A new verifier cannot join a fetch that has begun before the expiry.
			token, err = metadata.VerifierContext(oidc.ClientContext(ctx, p.cached), config).Verify(ctx, raw)
		}
	}
	var claims claimSet
	if err == nil && token.Claims(&claims) == nil {
		return token, claims, nil
	}
	if err := errors.Join(p.documents.lastFetchError(), ctx.Err()); err != nil {
		return nil, nil, err
	}
	return nil, nil, errUnverified
}

func keysURL(metadata *oidc.Provider) string {
	var document struct {
		URL string `json:"jwks_uri"`
	}
	_ = metadata.Claims(&document) // discovery has decoded the same field
	return document.URL
}

func awaitTurnAfter(ctx context.Context, wait time.Duration) error {
	select {
	case <-time.After(wait):
		return contract.TakeTurn(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}
