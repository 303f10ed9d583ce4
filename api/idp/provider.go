package idp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// discoveryTTL is how long a provider's discovery document is cached. Its keys are fetched again whenever a token
	// names an unknown key.
	discoveryTTL = time.Hour
	// warningInterval is the least time between two warnings about one provider. Any client can cause them.
	warningInterval = 10 * time.Second
)

// Providers holds the identity providers of one node. Its methods are safe for concurrent use.
type Providers struct {
	config  Config
	all     []*provider
	clients []*Client
}

// provider is one identity provider and its configured clients.
type provider struct {
	issuer  string
	clients []Issuer
	config  *Config
	// discover fetches the discovery document under the node's context.
	discover  func() (*oidc.Provider, error)
	documents *cachingTransport
	uncached  *http.Client // for requests that carry credentials
	// redemptions shares the requests for authorization codes between subnets, because any client can cause them. It
	// leaves half of the connections to revalidation.
	redemptions *fairqueue.Semaphore
	warnedAt    atomic.Int64 // Unix nanoseconds

	mu           sync.Mutex // held during discovery, which Config.Timeout bounds
	metadata     *oidc.Provider
	discoveredAt time.Time
}

// New returns the providers of c, which must be valid. It sends no request. ctx is the node's: it ends discoveries.
func New(ctx context.Context, c Config) (*Providers, error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Timeout, c.Logger = cmp.Or(c.Timeout, DefaultTimeout), cmp.Or(c.Logger, slog.Default())
	c.RevalidationInterval = cmp.Or(c.RevalidationInterval, DefaultRevalidationInterval)
	c.MaxOutage = cmp.Or(c.MaxOutage, DefaultMaxOutage)
	ps := &Providers{config: c}
	for _, i := range c.Issuers {
		p := ps.byIssuer(i.URL)
		if p == nil {
			p = newProvider(ctx, i.URL, &ps.config)
			ps.all = append(ps.all, p)
		}
		p.clients = append(p.clients, i)
		if i.Login != nil {
			client, err := newClient(p, i)
			if err != nil {
				return nil, fmt.Errorf("create the client of %s: %w", i.URL, err)
			}
			ps.clients = append(ps.clients, client)
		}
	}
	return ps, nil
}

func newProvider(ctx context.Context, issuer string, c *Config) *provider {
	transport := newBoundedTransport(*c)
	documents := &cachingTransport{transport: transport, now: c.Now, cache: map[string]cachedResponse{}}
	ctx = oidc.ClientContext(ctx, &http.Client{Transport: documents, Timeout: c.Timeout})
	return &provider{
		issuer: issuer, config: c, documents: documents,
		redemptions: fairqueue.NewSemaphore(maxConnections/2, "logins at the identity provider"),
		discover:    func() (*oidc.Provider, error) { return oidc.NewProvider(ctx, issuer) },
		uncached: &http.Client{
			Transport: transport, Timeout: c.Timeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// Clients returns the clients through which users can log in, in the order of the configuration.
func (ps *Providers) Clients() []*Client { return ps.clients }

func (ps *Providers) byIssuer(issuer string) *provider {
	if at := slices.IndexFunc(ps.all, func(p *provider) bool { return p.issuer == issuer }); at >= 0 {
		return ps.all[at]
	}
	return nil
}

// cachedMetadata returns the result of discovery, repeating it when the cache has expired. If that fails, it keeps the
// stale result.
func (p *provider) cachedMetadata() (*oidc.Provider, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.metadata != nil && p.config.Now().Sub(p.discoveredAt) < discoveryTTL {
		return p.metadata, nil
	}
	metadata, err := p.discover()
	if err == nil {
		p.metadata, p.discoveredAt = metadata, p.config.Now()
	}
	if p.metadata == nil {
		return nil, fmt.Errorf("read the discovery document: %w", err)
	}
	return p.metadata, nil
}

// warn logs a failure, unless one was logged within warningInterval. err must contain no token.
func (p *provider) warn(message string, err error) {
	last, now := p.warnedAt.Load(), p.config.Now().UnixNano()
	if now-last >= warningInterval.Nanoseconds() && p.warnedAt.CompareAndSwap(last, now) {
		p.config.Logger.Warn(message, slog.String("issuer", p.issuer), slog.Any("error", err))
	}
}

// errInvalidGrant means that the provider has rejected a code or a refresh token (RFC 6749, section 5.2).
var errInvalidGrant = errors.New("invalid_grant")

// redactRequestError describes a failed request without the response's body, which may repeat a token.
func redactRequestError(endpoint string, err error) error {
	var rejected *oauth2.RetrieveError
	var failed *url.Error
	switch {
	case errors.As(err, &rejected) && rejected.ErrorCode == errInvalidGrant.Error():
		return errInvalidGrant
	case rejected != nil:
		return fmt.Errorf("the %s endpoint returned status %d and the error %.32q", endpoint,
			rejected.Response.StatusCode, rejected.ErrorCode)
	case errors.As(err, &failed):
		return fmt.Errorf("request the %s endpoint: %w", endpoint, failed)
	}
	return fmt.Errorf("the %s endpoint returned an error or a malformed response", endpoint)
}
