//go:build integration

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

// chromiumPage makes the browser send the test's requests, one at a time.
const chromiumPage = `<!doctype html><title>test</title><script type="module">
for (;;) {
	const step = await (await fetch('/test/step')).json()
	let result
	try {
		const headers = step.body ? {'Content-Type': 'application/json'} : {}
		const response = await fetch(step.path, {method: step.method, headers, body: step.body || undefined})
		result = {status: response.status, text: await response.text()}
	} catch (error) {
		result = {status: 0, text: String(error)}
	}
	await fetch('/test/result', {method: 'POST', body: JSON.stringify(result)})
}
</script>`

type browserStep struct {
	Method string `json:"method"`
	Path   string `json:"path"`
	Body   string `json:"body"`
}

type browserResponse struct {
	Status int    `json:"status"`
	Text   string `json:"text"`
}

// deviceResponse is a server's response on a device route.
type deviceResponse struct {
	server string
	path   string
	status int
	cookie string // the cookie's value
}

// chromium is a real browser on a page of a TLS origin, which proxies all other requests.
type chromium struct {
	t         *testing.T
	to        atomic.Pointer[string] // host and port of the server behind the origin
	steps     chan browserStep
	responses chan browserResponse

	mu      sync.Mutex
	devices []deviceResponse
}

// startChromium starts the browser with software keys instead of a TPM. The switches come from Chromium's own tests and
// may change.
func startChromium(t *testing.T, dir, server string) *chromium {
	t.Helper()
	program := testutil.RequireProgram(t, "chromium")
	b := &chromium{t: t, steps: make(chan browserStep), responses: make(chan browserResponse, 1)}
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
	t.Cleanup(func() { // its processes may still write briefly after exit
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

// ServeHTTP implements the origin.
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
		var reply browserResponse
		if err := json.NewDecoder(r.Body).Decode(&reply); err != nil {
			b.t.Errorf("result from the page: %v", err)
		}
		b.responses <- reply
	default:
		b.forward(w, r)
	}
}

// forward proxies a request to the server behind the origin.
func (b *chromium) forward(w http.ResponseWriter, r *http.Request) {
	server := *b.to.Load()
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", server
			p.SetXForwarded()
		},
		ModifyResponse: func(a *http.Response) error {
			reply := deviceResponse{server: server, path: r.URL.Path, status: a.StatusCode}
			for _, cookie := range a.Cookies() {
				reply.cookie = cookie.Value
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.devices = append(b.devices, reply)
			return nil
		},
	}
	proxy.ServeHTTP(w, r)
}

// awaitDevice waits for the current server's next response with this status on a device route, and returns the cookie's
// value.
func (b *chromium) awaitDevice(path string, status int) (cookie string) {
	b.t.Helper()
	for end := time.Now().Add(waitTimeout); time.Now().Before(end); <-time.After(10 * time.Millisecond) {
		if cookie, found := b.takeDeviceResponse(path, status); found {
			return cookie
		}
	}
	b.t.Fatalf("no %d at %s within %v; there were %+v", status, path, waitTimeout, b.devices)
	return ""
}

// awaitRefresh waits for the next cookie issued for a device proof. Browsers refresh only along with a request, so the
// page sends some.
func (b *chromium) awaitRefresh(path, page string) (cookie string) {
	b.t.Helper()
	testutil.Eventually(b.t, "the next cookie", func() error {
		var found bool
		if cookie, found = b.takeDeviceResponse(path, http.StatusOK); found {
			return nil
		}
		a := b.do(http.MethodGet, page, "")
		return fmt.Errorf("%s returned %d, and %s issued no cookie", page, a.Status, path)
	})
	return cookie
}

// takeDeviceResponse finds such a response and drops the earlier ones.
func (b *chromium) takeDeviceResponse(path string, status int) (cookie string, found bool) {
	b.mu.Lock()
	devices := b.devices
	b.mu.Unlock()
	for i, a := range devices {
		if a.path == path && a.status == status && a.server == *b.to.Load() {
			b.dropResponses(i + 1)
			return a.cookie, true
		}
	}
	return "", false
}

// dropResponses drops the first n responses.
func (b *chromium) dropResponses(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.devices = b.devices[n:]
}

// do makes the page send a request and returns the response.
func (b *chromium) do(method, path, body string) browserResponse {
	b.t.Helper()
	timeout := time.After(2 * waitTimeout)
	select {
	case b.steps <- browserStep{method, path, body}:
	case <-timeout:
		b.t.Fatalf("the browser did not fetch the step %s %s", method, path)
	}
	select {
	case reply := <-b.responses:
		return reply
	case <-timeout:
		b.t.Fatalf("the browser got no response to %s %s", method, path)
	}
	return browserResponse{}
}
