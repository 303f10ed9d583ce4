package backchannel

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	// maxResponseBytes limits a provider's discovery document or key set.
	maxResponseBytes = 1 << 20
	// responseTTL is how long a response is cached. Any client can send tokens with unknown key IDs, and each would
	// otherwise cause a request to the provider.
	responseTTL = 5 * time.Second
)

// cachingTransport is the HTTP transport for a provider. It requires TLS or loopback, caches responses, and limits
// their time and size.
type cachingTransport struct {
	transport http.RoundTripper
	timeout   time.Duration
	now       func() time.Time

	mu      sync.Mutex
	cache   map[string]cachedResponse // by URL; two entries unless the provider changes its URLs
	lastErr error                     // of the last fetch
}

type cachedResponse struct {
	at     time.Time
	status int
	header http.Header
	body   []byte
	err    error
}

func newCachingTransport(c Config) *cachingTransport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = c.TLS
	w := &cachingTransport{transport: transport, timeout: c.Timeout, now: c.Now, cache: map[string]cachedResponse{}}
	if w.timeout == 0 {
		w.timeout = DefaultTimeout
	}
	return w
}

func (t *cachingTransport) httpClient() *http.Client {
	return &http.Client{Transport: t, Timeout: t.timeout}
}

// lastFetchError returns the error of the last fetch, or nil.
func (t *cachingTransport) lastFetchError() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastErr
}

// RoundTrip implements http.RoundTripper.
func (t *cachingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !isHTTPSOrLoopback(r.URL) {
		return nil, fmt.Errorf("%s was not fetched, because it is not protected by TLS", r.URL.Redacted())
	}
	at := r.URL.String()
	t.mu.Lock()
	a, known := t.cache[at]
	t.mu.Unlock()
	if !known || t.now().Sub(a.at) >= responseTTL {
		a = t.fetch(r)
		t.mu.Lock()
		if len(t.cache) > 8 { // the URLs have changed often
			clear(t.cache)
		}
		t.cache[at], t.lastErr = a, a.err
		t.mu.Unlock()
	}
	if a.err != nil {
		return nil, a.err
	}
	return &http.Response{
		Status: http.StatusText(a.status), StatusCode: a.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: a.header.Clone(), Body: io.NopCloser(bytes.NewReader(a.body)), ContentLength: int64(len(a.body)), Request: r,
	}, nil
}

func (t *cachingTransport) fetch(r *http.Request) cachedResponse {
	a := cachedResponse{at: t.now()}
	response, err := t.transport.RoundTrip(r)
	if err != nil {
		a.err = err
		return a
	}
	defer response.Body.Close()
	a.status, a.header = response.StatusCode, response.Header
	a.body, a.err = io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if a.err == nil && len(a.body) > maxResponseBytes {
		a.err = fmt.Errorf("%s returned more than %d bytes", r.URL.Redacted(), maxResponseBytes)
	}
	if a.err == nil && a.status >= http.StatusInternalServerError {
		a.err = fmt.Errorf("%s returned status %d", r.URL.Redacted(), a.status)
	}
	return a
}
