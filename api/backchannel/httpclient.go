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
	// maxAnswerBytes bounds what a provider answers with: its description, or its keys.
	maxAnswerBytes = 1 << 20
	// pause is how long an answer stands for the next ones. Anybody can send tokens that name unknown keys, and each would
	// make the node ask the provider.
	pause = 5 * time.Second
)

// web reads from a provider: over TLS or on this machine only, seldom, and with a bound on time and size.
type web struct {
	transport http.RoundTripper
	timeout   time.Duration
	now       func() time.Time

	mu      sync.Mutex
	answers map[string]webAnswer // by address: two, unless the provider moves
	failed  error                // the last read; nil = it went well
}

type webAnswer struct {
	at     time.Time
	status int
	header http.Header
	body   []byte
	err    error
}

func newWeb(c Config) *web {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = c.TLS
	w := &web{transport: transport, timeout: c.Timeout, now: c.Now, answers: map[string]webAnswer{}}
	if w.timeout == 0 {
		w.timeout = DefaultTimeout
	}
	return w
}

func (w *web) client() *http.Client { return &http.Client{Transport: w, Timeout: w.timeout} }

// failure is why the provider could not be read the last time.
func (w *web) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// RoundTrip implements http.RoundTripper.
func (w *web) RoundTrip(r *http.Request) (*http.Response, error) {
	if !isSafe(r.URL) {
		return nil, fmt.Errorf("%s is not read, because it is not protected by TLS", r.URL.Redacted())
	}
	at := r.URL.String()
	w.mu.Lock()
	a, known := w.answers[at]
	w.mu.Unlock()
	if !known || w.now().Sub(a.at) >= pause {
		a = w.ask(r)
		w.mu.Lock()
		if len(w.answers) > 8 { // it has moved often
			clear(w.answers)
		}
		w.answers[at], w.failed = a, a.err
		w.mu.Unlock()
	}
	if a.err != nil {
		return nil, a.err
	}
	return &http.Response{
		Status: http.StatusText(a.status), StatusCode: a.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: a.header.Clone(), Body: io.NopCloser(bytes.NewReader(a.body)), ContentLength: int64(len(a.body)), Request: r,
	}, nil
}

func (w *web) ask(r *http.Request) webAnswer {
	a := webAnswer{at: w.now()}
	response, err := w.transport.RoundTrip(r)
	if err != nil {
		a.err = err
		return a
	}
	defer response.Body.Close()
	a.status, a.header = response.StatusCode, response.Header
	a.body, a.err = io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
	if a.err == nil && len(a.body) > maxAnswerBytes {
		a.err = fmt.Errorf("%s answers with more than %d bytes", r.URL.Redacted(), maxAnswerBytes)
	}
	if a.err == nil && a.status >= http.StatusInternalServerError {
		a.err = fmt.Errorf("%s answers with status %d", r.URL.Redacted(), a.status)
	}
	return a
}
