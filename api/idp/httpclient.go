package idp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const (
	// maxResponseBytes limits each response of a provider.
	maxResponseBytes = 1 << 20
	// maxDocumentBytes limits a key set and a discovery document. Any client can have a token checked against every key.
	maxDocumentBytes = 128 << 10
	// maxResponseHeaderBytes replaces Go's default of 10 MiB, because short fields take many times their size.
	maxResponseHeaderBytes = 64 << 10
	// maxConnections limits the connections to one host of a provider. No kind of request can take those of another.
	maxConnections = maxRedemptions + maxRevalidations + maxRevocations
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

// RoundTrip implements http.RoundTripper. It returns b for any request.
func (b bufferedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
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
	transport.MaxResponseHeaderBytes = maxResponseHeaderBytes
	return boundedTransport{transport}
}

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.fetch(r).RoundTrip(r)
}

func (t boundedTransport) fetch(r *http.Request) (b bufferedResponse) {
	if !isHTTPSOrLoopback(r.URL) {
		return bufferedResponse{err: fmt.Errorf("%s was not fetched, because it is not protected by TLS", r.URL.Redacted())}
	}
	slot := decodingSlotOf(r.Context())
	slot.release()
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
	if b.err == nil {
		b.err = slot.acquireFor(len(b.body))
	}
	return b
}

// cachingTransport caches a provider's public documents, and failures to fetch them. Concurrent requests share one
// fetch, and leave the other connections to token requests. A canceled request stops waiting, so that the requests of
// closed connections do not pile up behind a slow provider. The fetch continues for the others.
type cachingTransport struct {
	ctx       context.Context // ends the fetches
	transport boundedTransport
	timeout   time.Duration // of one fetch
	now       func() time.Time

	mu      sync.Mutex
	fetches uint64
	cache   map[string]*cachedResponse // by URL; two entries unless the provider changes its URLs
}

// cachedResponse is one fetch of a URL, including its redirects.
type cachedResponse struct {
	number uint64 // later fetches have higher ones
	began  time.Time
	done   chan struct{}

	// Set under cachingTransport.mu, before done is closed.
	response bufferedResponse
	expiry   time.Time
}

func (c *cachedResponse) await(ctx context.Context) error {
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RoundTrip implements http.RoundTripper.
func (t *cachingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	cached, err := t.fetchSince(r, time.Time{})
	if err != nil {
		return nil, err
	}
	return cached.response.RoundTrip(r)
}

// fetchSince returns a finished fetch that has begun at since or later. It waits for an earlier one to leave the cache.
// Errors: those of the request's context, and of contract.TakeTurn.
func (t *cachingTransport) fetchSince(r *http.Request, since time.Time) (*cachedResponse, error) {
	cached := t.joinOrStartFetch(r)
	if cached.began.Before(since) {
		if err := t.awaitExpiry(r.Context(), cached); err != nil {
			return nil, err
		}
		cached = t.joinOrStartFetch(r)
	}
	if err := cached.await(r.Context()); err != nil {
		return nil, err
	}
	return cached, contract.TakeTurn(r.Context()) // the end of a fetch releases all its callers at once
}

func (t *cachingTransport) awaitExpiry(ctx context.Context, cached *cachedResponse) error {
	if err := cached.await(ctx); err != nil {
		return err
	}
	select {
	case <-time.After(cached.expiry.Sub(t.now())):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *cachingTransport) joinOrStartFetch(r *http.Request) *cachedResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	cached := t.cache[r.URL.String()]
	if cached != nil && (cached.expiry.IsZero() || t.now().Before(cached.expiry)) {
		return cached
	}
	if cached == nil && len(t.cache) >= maxCachedURLs {
		clear(t.cache)
	}
	t.fetches++
	cached = &cachedResponse{number: t.fetches, began: t.now(), done: make(chan struct{})}
	t.cache[r.URL.String()] = cached
	go t.fill(cached, r.Clone(t.ctx))
	return cached
}

func (t *cachingTransport) fill(cached *cachedResponse, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), t.timeout)
	defer cancel()
	response := t.fetchWithRedirects(r.WithContext(ctx))
	t.mu.Lock()
	defer t.mu.Unlock()
	cached.response = response
	cached.expiry = t.now().Add(responseTTL)
	close(cached.done)
}

func (t *cachingTransport) fetchWithRedirects(r *http.Request) bufferedResponse {
	response, err := (&http.Client{Transport: t.transport}).Do(r)
	if err != nil {
		return bufferedResponse{err: errors.Unwrap(err)} // the caller's client wraps it in a *url.Error again
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if len(body) > maxDocumentBytes {
		return bufferedResponse{err: fmt.Errorf("%s returned more than %d bytes", r.URL.Redacted(), maxDocumentBytes)}
	}
	return bufferedResponse{status: response.StatusCode, header: response.Header, body: body, err: err}
}
