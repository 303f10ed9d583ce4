package idp

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// discoveryTTL is how long a provider's discovery document and keys are cached. The keys are also fetched again
// whenever they reject a token.
const discoveryTTL = time.Hour

// discoveryPath follows the issuer (OpenID Connect Discovery 1.0, section 4).
const discoveryPath = "/.well-known/openid-configuration"

// providerMetadata is a decoded discovery document. It never changes.
type providerMetadata struct {
	*oidc.Provider
	document  claimSet // all fields
	authStyle oauth2.AuthStyle
}

// cachedMetadata returns the result of discovery, repeating it when the cache has expired. If that fails, it keeps the
// stale result.
func (p *provider) cachedMetadata(ctx context.Context) (*providerMetadata, error) {
	p.mu.Lock()
	known, isFresh := p.metadata, p.hasFreshMetadataLocked()
	p.mu.Unlock()
	if isFresh {
		return known, nil
	}
	discovered, err := p.discover(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil && !p.hasFreshMetadataLocked() {
		p.metadata = discovered
		p.discoveredAt = p.config.Now()
	}
	if p.metadata == nil {
		return nil, fmt.Errorf("read the discovery document: %w", err)
	}
	return p.metadata, nil
}

func (p *provider) hasFreshMetadataLocked() bool {
	return p.metadata != nil && p.config.Now().Sub(p.discoveredAt) < discoveryTTL
}

// discover reads the discovery document. Any client can cause that, so the callers that share a fetch also share its
// decoding. The result does not keep ctx.
func (p *provider) discover(ctx context.Context) (*providerMetadata, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(p.issuer, "/")+discoveryPath, nil)
	if err != nil {
		return nil, err
	}
	fetched, err := p.documents.fetchSince(r, time.Time{})
	if err != nil {
		return nil, err
	}
	return p.decoderOf(fetched)()
}

// discoveryDecoder decodes one fetch of the discovery document, at its first call.
type discoveryDecoder struct {
	fetched *cachedResponse
	decode  func() (*providerMetadata, error)
}

// decoderOf returns the newest decoder that is at least as recent as fetched.
func (p *provider) decoderOf(fetched *cachedResponse) (decode func() (*providerMetadata, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.decoder.fetched; known == nil || known.number < fetched.number {
		p.decoder = discoveryDecoder{fetched: fetched, decode: sync.OnceValues(func() (*providerMetadata, error) {
			return p.decodeMetadata(fetched.response)
		})}
	}
	return p.decoder.decode
}

func (p *provider) decodeMetadata(response bufferedResponse) (*providerMetadata, error) {
	client := &http.Client{Transport: fetchedDiscovery{response: response, others: p.documents}}
	discovered, err := oidc.NewProvider(oidc.ClientContext(context.Background(), client), p.issuer)
	if err != nil {
		return nil, err
	}
	metadata := &providerMetadata{Provider: discovered}
	_ = discovered.Claims(&metadata.document) // NewProvider has decoded it before
	metadata.authStyle = authStyleOf(metadata.document)
	return metadata, nil
}

// fetchedDiscovery gives go-oidc a discovery document without a fetch. The library keeps its client, to fetch the keys
// for a signed UserInfo response.
type fetchedDiscovery struct {
	response bufferedResponse
	others   http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (f fetchedDiscovery) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, discoveryPath) {
		return f.response.RoundTrip(r)
	}
	return f.others.RoundTrip(r)
}

// authStyleOf returns how the client authenticates. Without it, x/oauth2 would repeat a failed request in the other
// style, and providers treat a repeated code as theft.
func authStyleOf(document claimSet) oauth2.AuthStyle {
	methods := document.texts("token_endpoint_auth_methods_supported")
	if len(methods) > 0 && !slices.Contains(methods, "client_secret_basic") {
		return oauth2.AuthStyleInParams
	}
	return oauth2.AuthStyleInHeader
}
