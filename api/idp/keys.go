package idp

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
)

// keySet is one successful response of a provider's jwks_uri. It never changes.
type keySet struct {
	document bufferedResponse
	began    time.Time // of the fetch
}

// verifier returns a verifier that uses only these keys. The library's own would wait for a fetch within Verify, and
// then check the signatures of all waiting tokens at once.
func (k *keySet) verifier(ctx context.Context, metadata *providerMetadata, config *oidc.Config) *oidc.IDTokenVerifier {
	return metadata.VerifierContext(oidc.ClientContext(ctx, &http.Client{Transport: k.document}), config)
}

// knownOrFetchedKeys returns the newest keys that have verified a token since the last discovery. If there are none, it
// returns the result of fetchKeys.
func (p *provider) knownOrFetchedKeys(ctx context.Context, metadata *providerMetadata) (*keySet, error) {
	p.mu.Lock()
	known := p.keys
	isCurrent := known != nil && !known.began.Before(p.discoveredAt)
	p.mu.Unlock()
	if isCurrent {
		return known, nil
	}
	return p.fetchKeys(ctx, metadata, time.Time{})
}

// rememberKeys follows a successful verification. Other responses, such as an error page, thus replace no keys.
func (p *provider) rememberKeys(keys *keySet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keys == nil || !keys.began.Before(p.keys.began) {
		p.keys = keys
	}
}

// fetchKeys returns keys whose fetch has begun at since or later. It releases the decoding slot of ctx.
func (p *provider) fetchKeys(ctx context.Context, metadata *providerMetadata, since time.Time) (*keySet, error) {
	endpoint, err := endpointOf(metadata, "jwks_uri")
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint.String(), nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Cache-Control", "no-cache")
	decodingSlotOf(ctx).release()
	fetched, err := p.documents.fetchSince(r, since)
	if err == nil {
		err = fetched.response.err
	}
	if err != nil {
		return nil, fmt.Errorf("read the keys: %w", err)
	}
	if status := fetched.response.status; status != http.StatusOK {
		return nil, fmt.Errorf("read the keys: %s returned status %d", endpoint.Redacted(), status)
	}
	return &keySet{document: fetched.response, began: fetched.began}, nil
}
