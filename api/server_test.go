package api_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// waitTimeout is how long a test waits for a condition.
const waitTimeout = time.Minute

// serve starts the public listener; the test ends only when Serve has returned.
func serve(t *testing.T, h *fixture) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- h.server.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if err := h.server.Shutdown(ctx); err != nil {
			t.Errorf("shut down: %v", err)
		}
		if err := <-ended; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return l.Addr().String()
}

// /readyz fails immediately, requests are served during the delay, and the request in progress completes with
// Connection: close before Shutdown returns.
func TestDrain(t *testing.T) {
	t.Parallel()
	const delay = 3 * time.Second // enough for two requests on a busy machine
	h := newFixture(t, func(c *api.Config) { c.DrainDelay = delay })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- h.server.Serve(l) }()
	address := l.Addr().String()
	entered, leave := make(chan struct{}), make(chan struct{})
	h.service.SetHook(func(ctx context.Context, method string, _ contract.Call) error {
		if method == "Touch" {
			close(entered)
			<-leave
		}
		return ctx.Err()
	})
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	send := func(method, path string) (*http.Response, error) {
		r, err := http.NewRequest(method, "http://"+address+path, nil)
		if err != nil {
			return nil, err
		}
		r.Header.Set("Authorization", "Bearer "+h.user.Reveal())
		response, err := transport.RoundTrip(r)
		if err == nil {
			_ = response.Body.Close()
		}
		return response, err
	}
	slow := make(chan *http.Response, 1)
	go func() {
		r, err := send("POST", "/v1/session/touch")
		if err != nil {
			t.Errorf("the request under way failed: %v", err)
			r = nil
		}
		slow <- r
	}()
	<-entered
	if r, err := send("GET", "/readyz"); err != nil || r.StatusCode != 200 {
		t.Fatalf("before: got %v, %v", r, err)
	}

	begin := time.Now()
	stopped := make(chan error, 1)
	go func() { stopped <- h.server.Shutdown(context.Background()) }()
	testutil.Eventually(t, "readyz fails", func() bool {
		r, err := send("GET", "/readyz")
		return err == nil && r.StatusCode == 503
	})
	if r, err := send("GET", "/v1/session"); err != nil || r.StatusCode != 200 || r.Close {
		t.Errorf("in the delay: got %v, %v, want it served as ever", r, err)
	}
	testutil.Eventually(t, "the listener is closed", func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
	if took := time.Since(begin); took < delay {
		t.Errorf("the listener was closed after %v, before the delay was over", took)
	}
	select {
	case err := <-stopped:
		t.Fatalf("Shutdown did not wait for the request under way: %v", err)
	default:
	}
	close(leave)
	if r := <-slow; r == nil || r.StatusCode != 200 || !r.Close {
		t.Errorf("the request under way: got %+v, want 200 with Connection: close", r)
	}
	if err := errors.Join(<-stopped, <-ended); err != nil {
		t.Errorf("shut down: %v", err)
	}
}

// A request that never finishes is aborted.
func TestShutdown_AbortsOnContextEnd(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.DrainDelay = time.Hour })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- h.server.Serve(l) }()
	entered := make(chan struct{})
	h.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
		close(entered)
		<-ctx.Done()
		return ctx.Err()
	})
	responded := make(chan error, 1)
	go func() {
		_, err := http.Get("http://" + l.Addr().String() + "/v1/session")
		responded <- err
	}()
	<-entered
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := h.server.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	if err := <-responded; err == nil {
		t.Error("the request got a response")
	}
	if err := <-ended; err != nil {
		t.Errorf("serve: %v", err)
	}
}

func TestReadyz(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for _, target := range []string{"/livez", "/readyz", "/readyz?for=local"} {
		if r := h.do(request{method: "GET", target: target}); r.StatusCode != 200 {
			t.Errorf("%s: got %d", target, r.StatusCode)
		}
	}
	h.service.SetReady(&session.Error{Code: session.CodeNoQuorum, Message: "no leader", RetryAfter: time.Second})
	r := h.do(request{method: "GET", target: "/readyz"})
	wantProblem(t, r, 503, session.CodeNoQuorum)
	if r.Header.Get("Retry-After") != "1" {
		t.Errorf("got Retry-After %q", r.Header.Get("Retry-After"))
	}
	if r := h.do(request{method: "GET", target: "/livez"}); r.StatusCode != 200 {
		t.Errorf("livez: got %d", r.StatusCode)
	}
}

// The response does not wait for the body, so the connection does not keep the header's memory.
func TestHeaders_TooManyFieldsAreRejected(t *testing.T) {
	t.Parallel()
	address := serve(t, newFixture(t, longTimeouts))
	trailers := make([]string, 201)
	for i := range trailers {
		trailers[i] = fmt.Sprint("X-", i)
	}
	for name, fields := range map[string]string{
		"headers":  "Content-Length: 9\r\n" + strings.Repeat("X-A: b\r\n", 200),
		"trailers": "Transfer-Encoding: chunked\r\nTrailer: " + strings.Join(trailers, ",") + "\r\n",
	} {
		conn := connect(t, address)
		fmt.Fprintf(conn, "POST /v1/sessions HTTP/1.1\r\nHost: x\r\n%s\r\n", fields)
		if all, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(all), "HTTP/1.1 431") {
			t.Errorf("%s: got %q and %v, want status 431 and a closed connection", name, all, err)
		}
	}
}

// Headers below 16 KiB are accepted; those well above get 431.
func TestHeaderLimit(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	address := serve(t, h)
	for _, test := range []struct{ bytes, status int }{{15 << 10, 200}, {24 << 10, 431}} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		// The server may respond and close before reading everything, so a failed write is expected.
		_, _ = fmt.Fprintf(conn, "GET /livez HTTP/1.1\r\nHost: x\r\nX-Filler: %s\r\n\r\n", strings.Repeat("x", test.bytes))
		r, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%d bytes: %v", test.bytes, err)
		}
		if r.StatusCode != test.status {
			t.Errorf("%d bytes: got %d, want %d", test.bytes, r.StatusCode, test.status)
		}
	}
}

func TestServer_ReadHeaderTimeout(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.ReadHeaderTimeout = 50 * time.Millisecond })
	conn, err := net.Dial("tcp", serve(t, h))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: ")
	_ = conn.SetReadDeadline(time.Now().Add(waitTimeout))
	if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection was not closed")
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	certificate, key, pool := testutil.LoopbackCert(t)
	h := newFixture(t, func(c *api.Config) { c.TLSCertFile, c.TLSKeyFile = certificate, key })
	address := serve(t, h)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	r, err := (&http.Client{Transport: transport}).Get("https://" + address + "/livez")
	if err != nil {
		t.Fatal(err)
	}
	_ = r.Body.Close()
	if r.StatusCode != 200 || r.ProtoMajor != 1 {
		t.Errorf("got %d over %s, want 200 over HTTP/1.1", r.StatusCode, r.Proto)
	}
	_, err = tls.Dial("tcp", address, &tls.Config{RootCAs: pool, MaxVersion: tls.VersionTLS11})
	if err == nil {
		t.Error("TLS 1.1 was taken")
	}
}

func TestConfig_Validate(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*api.Config){
		"nothing set":                   func(c *api.Config) { *c = api.Config{} },
		"half a certificate":            func(c *api.Config) { c.TLSCertFile = "x" },
		"no such file":                  func(c *api.Config) { c.TLSCertFile, c.TLSKeyFile = "/none", "/none" },
		"cookie":                        func(c *api.Config) { c.CookieName = "a b" },
		"cookie's prefix":               func(c *api.Config) { c.CookieName = "__Host-" },
		"negative delay":                func(c *api.Config) { c.DrainDelay = -1 },
		"body":                          func(c *api.Config) { c.MaxBodyBytes = 10 },
		"PROXY without trusted proxies": func(c *api.Config) { c.ProxyProtocol = true },
		"proxy":                         func(c *api.Config) { c.TrustedProxies = []netip.Prefix{{}} },
		"half of metrics":               func(c *api.Config) { c.Registerer = prometheus.NewRegistry() },
	} {
		config := api.DefaultConfig()
		change(&config)
		if _, err := api.New(config, nil); err == nil {
			t.Errorf("%s: was taken", name)
		}
	}
}
