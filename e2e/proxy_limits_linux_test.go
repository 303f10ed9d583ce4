//go:build integration

package e2e_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The tests lower the shipped limits to clientLimit. limitedClient reaches it, and otherClient does not.
const (
	clientLimit   = 4
	limitedClient = "127.1.0.1"
	otherClient   = "127.1.0.2"
)

// limitedProxy is a proxy in front of an HTTP server that stands in for the nodes and the site.
type limitedProxy struct {
	address string
	held    atomic.Int32 // requests for /slow, which last until the test ends
}

// startLimitedProxy starts a proxy after replacing each key of changes in the named file.
func startLimitedProxy(t *testing.T, p proxy, file string, changes map[string]string) *limitedProxy {
	t.Helper()
	limited := new(limitedProxy)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/slow":
			limited.held.Add(1)
			<-t.Context().Done()
		case r.URL.Path == "/v1/forward-auth" && !r.URL.Query().Has("status"):
			w.Header().Set("Remote-User", "ada")
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	t.Cleanup(backend.Close)
	p.file = file
	p.rewrite = func(t *testing.T, text string) string {
		t.Helper()
		for old, replacement := range changes {
			text = mustReplace(t, text, old, replacement)
		}
		return text
	}
	address := backend.Listener.Addr().String()
	l, _ := launchProxy(t, &cluster{nodes: []*server{{api: address}}}, p, address)
	limited.address = l.address
	attempts := 0
	testutil.Eventually(t, p.name+" to respond", func() error {
		attempts++ // each has its own address, so that none reaches a limit
		return limited.expect(t, fmt.Sprintf("127.2.%d.%d", attempts/256, attempts%256), http.StatusOK, "/")
	})
	return limited
}

// expect sends a request on a new connection, which stays open until the test ends.
func (p *limitedProxy) expect(t *testing.T, source string, status int, path string) error {
	l, err := httpConnFrom(t, source, p.address)
	if err != nil {
		return err
	}
	_, err = l.expect(status, script(path))
	return err
}

func TestForwardAuth_ProxiesLimitRequestRate(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	for _, test := range []struct {
		proxy   proxy
		file    string
		changes map[string]string // to clientLimit requests, and at most one more each minute
	}{
		{proxies()[0], "nginx.conf", map[string]string{"500r/s": "1r/m", "burst=2000 delay=500": "burst=4 delay=4"}},
		{proxies()[2], "haproxy.cfg", map[string]string{"gt 1000": "gt 4", "http_req_rate(2s)": "http_req_rate(1h)"}},
		{proxies()[3], "traefik-site.yaml", map[string]string{"500, period: 1s, burst: 1000": "1, period: 1m, burst: 4"}},
		{proxies()[4], "envoy.yaml", map[string]string{
			"1000, tokens_per_fill: 500, fill_interval: 1s": "4, tokens_per_fill: 1, fill_interval: 60s",
		}},
	} {
		t.Run(test.proxy.name, func(t *testing.T) {
			p := startLimitedProxy(t, test.proxy, test.file, test.changes)
			for range clientLimit {
				if err := p.expect(t, limitedClient, http.StatusOK, "/"); err != nil {
					t.Fatalf("within the limit: %v", err)
				}
			}
			for _, path := range []string{"/", loginPage} {
				p.wantRateLimited(t, path)
				if err := p.expect(t, otherClient, http.StatusOK, path); err != nil {
					t.Errorf("from another address: %v", err)
				}
			}
		})
	}
}

// wantRateLimited sends requests until one gets 429. It allows for refills on a slow machine.
func (p *limitedProxy) wantRateLimited(t *testing.T, path string) {
	t.Helper()
	var err error
	for range 4 * clientLimit {
		if err = p.expect(t, limitedClient, http.StatusTooManyRequests, path); err == nil {
			return
		}
	}
	t.Errorf("beyond the limit: %v", err)
}

func TestForwardAuth_ProxiesLimitConcurrentRequests(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	for _, test := range []struct {
		proxy proxy
		file  string
		paths []string // that share the limit with /slow
	}{
		{proxies()[0], "nginx.conf", []string{"/", loginPage}},
		{proxies()[2], "haproxy.cfg", []string{"/", loginPage}},
		{proxies()[3], "traefik-site.yaml", []string{"/"}}, // each router counts separately
	} {
		t.Run(test.proxy.name, func(t *testing.T) {
			limited := startLimitedProxy(t, test.proxy, test.file, map[string]string{" 2048": fmt.Sprint(" ", clientLimit)})
			for range clientLimit {
				l, err := httpConnFrom(t, limitedClient, limited.address)
				if err != nil {
					t.Fatal(err)
				}
				fmt.Fprint(l.conn, "GET /slow HTTP/1.1\r\nHost: localhost\r\n\r\n")
			}
			testutil.Eventually(t, "the requests to arrive", func() bool { return limited.held.Load() == clientLimit })
			for _, path := range test.paths {
				if err := limited.expect(t, limitedClient, http.StatusTooManyRequests, path); err != nil {
					t.Errorf("beyond the limit: %v", err)
				}
				if err := limited.expect(t, otherClient, http.StatusOK, path); err != nil {
					t.Errorf("from another address: %v", err)
				}
			}
		})
	}
}

func TestForwardAuth_ProxiesLimitConnections(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	p := startLimitedProxy(t, proxies()[2], "haproxy.cfg", map[string]string{
		"gt 4096":                  fmt.Sprint("gt ", clientLimit),
		"timeout http-request 10s": "timeout http-request 1h", // so that no timeout closes an idle connection
		"timeout client 60s":       "timeout client 1h",
	})
	for range clientLimit {
		if err := p.expect(t, limitedClient, http.StatusOK, "/"); err != nil {
			t.Fatalf("within the limit: %v", err)
		}
	}
	if err := p.expect(t, limitedClient, http.StatusOK, "/"); err == nil {
		t.Error("a connection beyond the limit was served")
	}
	if err := p.expect(t, otherClient, http.StatusOK, "/"); err != nil {
		t.Errorf("from another address: %v", err)
	}
}

// Each connection that a proxy closes keeps one of its ports for a minute, so one client could use them all up.
func TestForwardAuth_ProxiesReuseConnections(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	const requests = 50
	c := startCluster(t, 1, withCookie)
	login := trustedLogin(c.admin(), "ann", fields{"site": "localhost"})
	cookie := "__Host-session=" + c.must(0, http.StatusCreated, login).body.Key
	for _, p := range append(proxies(), proxyVariants()...) {
		t.Run(p.name, func(t *testing.T) {
			node, behind := startCountingRelay(t, c.nodes[0].api), startCountingRelay(t, site(t))
			l := startProxy(t, &cluster{nodes: []*server{{api: node.address}}}, p, behind.address)
			loggedIn := script("/")
			loggedIn.headers["Cookie"] = cookie
			for status, r := range map[int]request{
				http.StatusOK: loggedIn, http.StatusUnauthorized: script("/"),
				http.StatusFound: {method: http.MethodGet, path: "/", headers: map[string]string{"Accept": "text/html"}},
			} {
				for range requests {
					testutil.Eventually(t, "a response", func() error {
						_, err := l.expect(status, r)
						return err
					})
				}
				if got := node.connections.Swap(0) + behind.connections.Swap(0); got > requests/2 {
					t.Errorf("%d requests with status %d took %d connections to the node and the site", requests, status, got)
				}
			}
		})
	}
}

// countingRelay passes HTTP requests on, and counts their connections except those of health checks.
type countingRelay struct {
	address     string
	connections atomic.Int32
}

func startCountingRelay(t *testing.T, to string) *countingRelay {
	relay, seen := new(countingRelay), new(sync.Map)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: to})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, isReused := seen.LoadOrStore(r.RemoteAddr, true)
		if !isReused && r.URL.Path != "/readyz" {
			relay.connections.Add(1)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	relay.address = server.Listener.Addr().String()
	return relay
}

// The path needs no check, so the nodes' own limit does not apply.
func TestForwardAuth_ProxiesLimitHeaderSize(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	for _, p := range proxies() {
		t.Run(p.name, func(t *testing.T) {
			limited := startLimitedProxy(t, p, "", nil)
			for bytes, wantServed := range map[int]bool{4 << 10: true, 100 << 10: false} {
				l, err := httpConnFrom(t, limitedClient, limited.address)
				if err != nil {
					t.Fatal(err)
				}
				r := script("/robots.txt")
				r.headers["X-Padding"] = strings.Repeat("a", bytes)
				if _, err := l.expect(http.StatusOK, r); (err == nil) != wantServed {
					t.Errorf("a header of %d bytes: got %v, want it served: %v", bytes, err, wantServed)
				}
			}
		})
	}
}

func TestForwardAuth_HAProxyRejectsHTTP2(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	p := startLimitedProxy(t, proxies()[2], "haproxy.cfg", nil)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Get("http://" + p.address)
	if err == nil {
		response.Body.Close()
		t.Errorf("got %s %s, want an error", response.Proto, response.Status)
	}
}

// Envoy's default circuit breakers allow a site 1,024 connections, including WebSockets.
func TestForwardAuth_EnvoyServesBesideManyLongRequests(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	const batches, batch = 11, 100
	p := startLimitedProxy(t, proxies()[4], "envoy.yaml", nil)
	for i := range batches {
		for range batch {
			l, err := httpConnFrom(t, fmt.Sprint("127.3.0.", i+1), p.address)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(l.conn, "GET /slow HTTP/1.1\r\nHost: localhost\r\n\r\n")
		}
		testutil.Eventually(t, "the requests to arrive", func() bool { return int(p.held.Load()) == (i+1)*batch })
	}
	if err := p.expect(t, otherClient, http.StatusOK, "/"); err != nil {
		t.Error(err)
	}
}
