package idp

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/loglimit"
)

// Providers holds the identity providers of one node. Its methods are safe for concurrent use.
type Providers struct {
	config       Config
	all          []*provider
	clients      []*Client
	warnings     loglimit.Limiter     // that concern no single provider
	logoutTokens *fairqueue.Semaphore // see newLogoutTokenSlot

	// refreshing outlives the context of Run, so that a node that stops loses no refresh token. Close ends it.
	refreshing     context.Context
	abortRefreshes context.CancelFunc
}

// provider is one identity provider and its configured clients.
type provider struct {
	issuer      string
	clients     []Issuer
	config      *Config
	documents   *cachingTransport
	transport   boundedTransport
	uncached    *http.Client // for requests that carry credentials. Their contexts need a deadline
	redemptions *redemptionQueue
	throttle    *redemptionThrottle
	decodings   *fairqueue.Semaphore // see decodingSlot
	revocations *fairqueue.Semaphore // by user
	warnings    loglimit.Limiter

	mu           sync.Mutex
	decoder      discoveryDecoder // of the newest fetch
	metadata     *providerMetadata
	discoveredAt time.Time
	keys         *keySet // see rememberKeys; nil = none yet
}

// New returns the providers of c, which must be valid. It sends no request. Only the values of ctx are used.
func New(ctx context.Context, c Config) (*Providers, error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Timeout, c.Logger = cmp.Or(c.Timeout, DefaultTimeout), cmp.Or(c.Logger, slog.Default())
	c.RevalidationInterval = cmp.Or(c.RevalidationInterval, DefaultRevalidationInterval)
	c.MaxOutage = cmp.Or(c.MaxOutage, DefaultMaxOutage)
	c.RefreshTimeout = cmp.Or(c.RefreshTimeout, DefaultRefreshTimeout)
	if c.ReportRejection == nil {
		c.ReportRejection = func(contract.RejectedLogin) {}
	}
	ps := &Providers{config: c, logoutTokens: fairqueue.NewProcessorSemaphore("logout tokens")}
	ps.refreshing, ps.abortRefreshes = context.WithCancel(context.WithoutCancel(ctx))
	for _, i := range c.Issuers {
		p := ps.byIssuer(i.URL)
		if p == nil {
			p = newProvider(ps.refreshing, i.URL, &ps.config)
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
	documents := &cachingTransport{
		ctx: ctx, transport: transport, timeout: c.Timeout, now: c.Now, cache: map[string]*cachedResponse{},
	}
	return &provider{
		issuer: issuer, config: c, documents: documents, transport: transport,
		redemptions: newRedemptionQueue(), throttle: newRedemptionThrottle(),
		decodings:   fairqueue.NewProcessorSemaphore("large responses of the identity provider"),
		revocations: fairqueue.NewSemaphore(maxRevocations, "revocations of tokens"),
		uncached: &http.Client{
			Transport:     transport,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// Close aborts the refreshes for which Run still waits, and the fetches of documents.
func (ps *Providers) Close() { ps.abortRefreshes() }

// Clients returns the clients through which users can log in, in the order of the configuration.
func (ps *Providers) Clients() []*Client { return ps.clients }

func (ps *Providers) byIssuer(issuer string) *provider {
	if at := slices.IndexFunc(ps.all, func(p *provider) bool { return p.issuer == issuer }); at >= 0 {
		return ps.all[at]
	}
	return nil
}

// warn logs a failure, but limits the rate of each message, because any client can cause some. err may be nil, and
// must contain no token.
func (p *provider) warn(message string, err error, attributes ...any) {
	attributes = append(attributes, slog.String("issuer", p.issuer))
	if err != nil {
		attributes = append(attributes, slog.Any("error", err))
	}
	p.warnings.Log(p.config.Logger, slog.LevelWarn, message, message, attributes...)
}
