package backchannel

import (
	"context"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/hydrastore/hydrastore/session"
)

// discoveryTTL is how long a provider's discovery document is cached. Its keys are fetched again whenever a token names
// an unknown key.
const discoveryTTL = time.Hour

// identityProvider is one identity provider and its configured clients.
type identityProvider struct {
	issuer  string
	clients []Issuer
	fetcher *cachingTransport
	now     func() time.Time

	mu           sync.Mutex // held during discovery, which the fetcher's timeout bounds
	verifier     *oidc.IDTokenVerifier
	discoveredAt time.Time
}

func newIdentityProviders(c Config) (all []*identityProvider) {
	if c.Now == nil {
		c.Now = time.Now
	}
	known := map[string]*identityProvider{}
	for _, i := range c.Issuers {
		p := known[i.URL]
		if p == nil {
			p = &identityProvider{issuer: i.URL, fetcher: newCachingTransport(c), now: c.Now}
			known[i.URL], all = p, append(all, p)
		}
		p.clients = append(p.clients, i)
	}
	return all
}

// cachedTokenVerifier returns the verifier, repeating discovery when the cache has expired. If that fails, it keeps the
// stale one.
func (p *identityProvider) cachedTokenVerifier(ctx context.Context) (*oidc.IDTokenVerifier, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verifier != nil && p.now().Sub(p.discoveredAt) < discoveryTTL {
		return p.verifier, nil
	}
	description, err := oidc.NewProvider(oidc.ClientContext(ctx, p.fetcher.httpClient()), p.issuer)
	if err != nil {
		if p.verifier != nil {
			return p.verifier, nil
		}
		return nil, p.keysUnavailableError(err)
	}
	// The library's audience check accepts only one client ID, but a provider may have several. verifyLogoutToken checks
	// the audience instead.
	p.verifier = description.Verifier(&oidc.Config{SkipClientIDCheck: true, Now: p.now})
	p.discoveredAt = p.now()
	return p.verifier, nil
}

func (p *identityProvider) keysUnavailableError(err error) error {
	return &session.Error{
		Code:    session.CodeUnavailable,
		Message: "the identity provider's keys cannot be read, so the token cannot be verified; send it again later",
		Err:     err,
	}
}
