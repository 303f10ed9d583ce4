package idp

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	// maxResponseBytes limits each response of a provider.
	maxResponseBytes = 1 << 20
	// maxConnections limits the connections to one host of a provider. Any client can cause a token request.
	maxConnections = 2 * maxRevalidations
	// responseTTL is how long a response is cached. Any client can send tokens with unknown key IDs, and each would
	// otherwise cause a request to the provider.
	responseTTL = time.Second
	// maxCachedURLs bounds the cache of a provider whose URLs change. The cache is cleared when full.
	maxCachedURLs = 8
)

// bufferedResponse is a complete response of a provider, or the failure to get one.
type bufferedResponse struct {
	status int
	header http.Header
	body   []byte
	err    error
}

func (b bufferedResponse) toHTTP(r *http.Request) (*http.Response, error) {
	if b.err != nil {
		return nil, b.err
	}
	return &http.Response{
		Status: http.StatusText(b.status), StatusCode: b.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: b.header.Clone(), Body: io.NopCloser(bytes.NewReader(b.body)), ContentLength: int64(len(b.body)), Request: r,
	}, nil
}

// serverError is a response with a status of 500 or more.
type serverError struct {
	url    string
	status int
}

func (e *serverError) Error() string { return fmt.Sprintf("%s returned status %d", e.url, e.status) }

// boundedTransport is the HTTP transport for a provider. It requires TLS or loopback, limits the size of responses, and
// turns a server error into a Go error.
type boundedTransport struct{ *http.Transport }

func newBoundedTransport(c Config) boundedTransport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = c.TLS.Clone()
	transport.MaxConnsPerHost, transport.MaxIdleConnsPerHost = maxConnections, maxRevalidations
	return boundedTransport{transport}
}

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.fetch(r).toHTTP(r)
}

func (t boundedTransport) fetch(r *http.Request) (b bufferedResponse) {
	if !isHTTPSOrLoopback(r.URL) {
		return bufferedResponse{err: fmt.Errorf("%s was not fetched, because it is not protected by TLS", r.URL.Redacted())}
	}
	response, err := t.Transport.RoundTrip(r)
	if err != nil {
		return bufferedResponse{err: err}
	}
	defer response.Body.Close()
	b.status, b.header = response.StatusCode, response.Header
	b.body, b.err = io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if b.err == nil && len(b.body) > maxResponseBytes {
		b.err = fmt.Errorf("%s returned more than %d bytes", r.URL.Redacted(), maxResponseBytes)
	}
	if b.err == nil && b.status >= http.StatusInternalServerError {
		b.err = &serverError{url: r.URL.Redacted(), status: b.status}
	}
	return b
}

// cachingTransport caches a provider's public documents, and failures to fetch them. Requests must not carry the
// context of a client, or its cancellation would be cached for all.
type cachingTransport struct {
	transport boundedTransport
	now       func() time.Time

	mu      sync.Mutex
	cache   map[string]*cachedResponse // by URL; two entries unless the provider changes its URLs
	lastErr error                      // of the last fetch
}

// cachedResponse is the latest response for one URL.
type cachedResponse struct {
	// mu is held during a fetch, which Config.Timeout bounds. So all concurrent requests share one fetch, and leave the
	// other connections to token requests.
	mu       sync.Mutex
	response bufferedResponse
	began    time.Time // when its fetch began
	expiry   time.Time // zero before the first fetch
}

// lastFetchError returns the error of the last fetch, or nil.
func (t *cachingTransport) lastFetchError() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastErr
}

func (t *cachingTransport) setLastFetchError(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastErr = err
}

// RoundTrip implements http.RoundTripper.
func (t *cachingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	cached := t.entry(r.URL.String())
	cached.mu.Lock()
	defer cached.mu.Unlock()
	if !t.now().Before(cached.expiry) {
		cached.began = t.now()
		cached.response = t.transport.fetch(r)
		cached.expiry = t.now().Add(responseTTL)
		t.setLastFetchError(cached.response.err)
	}
	return cached.response.toHTTP(r)
}

// staleFor reports whether the response for url predates since, and for how long it stays in the cache.
func (t *cachingTransport) staleFor(url string, since time.Time) (wait time.Duration, isStale bool) {
	cached := t.entry(url)
	cached.mu.Lock()
	defer cached.mu.Unlock()
	return cached.expiry.Sub(t.now()), cached.began.Before(since)
}

// entry returns the cache entry of a URL, which it creates if necessary.
func (t *cachingTransport) entry(url string) *cachedResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cache[url] == nil {
		if len(t.cache) >= maxCachedURLs {
			clear(t.cache)
		}
		t.cache[url] = &cachedResponse{}
	}
	return t.cache[url]
}
