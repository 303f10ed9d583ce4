package e2e_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// chromiumPage does in the browser what the test asks for, one request after the other.
const chromiumPage = `<!doctype html><title>test</title><script type="module">
for (;;) {
	const step = await (await fetch('/test/step')).json()
	let answer
	try {
		const headers = step.body ? {'Content-Type': 'application/json'} : {}
		const response = await fetch(step.path, {method: step.method, headers, body: step.body || undefined})
		answer = {status: response.status, text: await response.text()}
	} catch (error) {
		answer = {status: 0, text: String(error)}
	}
	await fetch('/test/result', {method: 'POST', body: JSON.stringify(answer)})
}
</script>`

type browserStep struct {
	Method string `json:"method"`
	Path   string `json:"path"`
	Body   string `json:"body"`
}

type browserAnswer struct {
	Status int    `json:"status"`
	Text   string `json:"text"`
}

// deviceAnswer is what a server has answered.
type deviceAnswer struct {
	server string
	path   string
	status int
	cookie string // its value
}

// chromium is a real browser that shows a page of an origin with TLS. The origin passes all other requests on.
type chromium struct {
	t       *testing.T
	to      atomic.Pointer[string] // host and port of the server behind the origin
	steps   chan browserStep
	answers chan browserAnswer

	mu      sync.Mutex
	devices []deviceAnswer
}

// startChromium starts the browser with keys in software: where there is a TPM it would use that. The switches are
// those of Chromium's own tests, and may change with it.
func startChromium(t *testing.T, dir, server string) *chromium {
	t.Helper()
	program := testutil.RequireProgram(t, "chromium")
	b := &chromium{t: t, steps: make(chan browserStep), answers: make(chan browserAnswer, 1)}
	b.to.Store(&server)
	origin := httptest.NewTLSServer(b)
	t.Cleanup(func() {
		origin.CloseClientConnections()
		origin.Close()
	})
	pin := sha256.Sum256(origin.Certificate().RawSubjectPublicKeyInfo)
	profile, err := os.MkdirTemp("", "hydrastore-chromium")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // its processes may write for a moment after its end
		testutil.Eventually(t, "the profile to be gone", func() error { return os.RemoveAll(profile) })
	})
	startProcess(t, dir, "chromium", environment("HOME="+profile), program,
		"--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--user-data-dir="+profile,
		"--ignore-certificate-errors-spki-list="+base64.StdEncoding.EncodeToString(pin[:]),
		"--enable-features=DeviceBoundSessions:RefreshQuota/false,EnableBoundSessionCredentialsSoftwareKeysForManualTesting",
		origin.URL+"/")
	return b
}

// ServeHTTP is the origin.
func (b *chromium) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/":
		w.Header().Set("Content-Type", "text/html")
		_, _ = w.Write([]byte(chromiumPage))
	case "/favicon.ico":
		http.NotFound(w, r)
	case "/test/step":
		select {
		case step := <-b.steps:
			_ = json.NewEncoder(w).Encode(step)
		case <-r.Context().Done():
		}
	case "/test/result":
		var answer browserAnswer
		if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
			b.t.Errorf("the page's answer: %v", err)
		}
		b.answers <- answer
	default:
		b.pass(w, r)
	}
}

// pass hands a request to the server behind the origin.
func (b *chromium) pass(w http.ResponseWriter, r *http.Request) {
	server := *b.to.Load()
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", server
			p.SetXForwarded()
		},
		ModifyResponse: func(a *http.Response) error {
			answer := deviceAnswer{server: server, path: r.URL.Path, status: a.StatusCode}
			for _, cookie := range a.Cookies() {
				answer.cookie = cookie.Value
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.devices = append(b.devices, answer)
			return nil
		},
	}
	proxy.ServeHTTP(w, r)
}

// awaitDevice waits for the next answer with a status on a route for devices, of the present server, and returns the
// cookie's value.
func (b *chromium) awaitDevice(path string, status int) (cookie string) {
	b.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); <-time.After(10 * time.Millisecond) {
		if cookie, found := b.ofDevice(path, status); found {
			return cookie
		}
	}
	b.t.Fatalf("no %d at %s within %v; there were %+v", status, path, patience, b.devices)
	return ""
}

// awaitNext waits for the next cookie that the device's proof brings. Browsers ask for it beside a request only, so the
// page sends some.
func (b *chromium) awaitNext(path, page string) (cookie string) {
	b.t.Helper()
	testutil.Eventually(b.t, "the next cookie", func() error {
		var found bool
		if cookie, found = b.ofDevice(path, http.StatusOK); found {
			return nil
		}
		a := b.do(http.MethodGet, page, "")
		return fmt.Errorf("%s answers %d, and %s has brought none", page, a.Status, path)
	})
	return cookie
}

// ofDevice looks for such an answer, and forgets what came before it.
func (b *chromium) ofDevice(path string, status int) (cookie string, found bool) {
	b.mu.Lock()
	devices := b.devices
	b.mu.Unlock()
	for i, a := range devices {
		if a.path == path && a.status == status && a.server == *b.to.Load() {
			b.forget(i + 1)
			return a.cookie, true
		}
	}
	return "", false
}

// forget drops the first answers.
func (b *chromium) forget(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.devices = b.devices[n:]
}

// do lets the page send a request, and returns the answer that it got.
func (b *chromium) do(method, path, body string) browserAnswer {
	b.t.Helper()
	timeout := time.After(2 * patience)
	select {
	case b.steps <- browserStep{method, path, body}:
	case <-timeout:
		b.t.Fatalf("the browser does not ask for %s %s", method, path)
	}
	select {
	case answer := <-b.answers:
		return answer
	case <-timeout:
		b.t.Fatalf("the browser has no answer to %s %s", method, path)
	}
	return browserAnswer{}
}
