package api_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// A subnet at its connection limit blocks neither other subnets nor its active clients.
func TestConnections_EvictIdle(t *testing.T) {
	t.Parallel()
	for name, sent := range map[string]string{
		"nothing was sent":   "",
		"unfinished headers": "GET /livez HTTP/1.1\r\nHost: x\r\nX-Long: " + strings.Repeat("x", 1000),
		"kept after use":     "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newFixture(t, longTimeouts, func(c *api.Config) {
				c.MaxConnections, c.MaxConnectionsPerNetwork = 8, 4
				c.ReadHeaderTimeout, c.IdleTimeout = time.Hour, time.Hour
			})
			address := serve(t, h)
			wantResponse(t, connect(t, address))
			for range 20 {
				conn := connect(t, address)
				if _, err := io.WriteString(conn, sent); err != nil {
					t.Fatal(err)
				}
				if strings.HasSuffix(sent, "\r\n\r\n") {
					readResponse(t, conn)
				}
			}
			wantResponse(t, connect(t, address))
			metrics := metricsOf(t, h)
			for _, want := range []string{"hydrastore_http_connections 4\n",
				"hydrastore_http_connections_evicted_total 18\n"} {
				if !strings.Contains(metrics, want) {
					t.Errorf("the metrics lack %q", want)
				}
			}
		})
	}
}

func metricsOf(t *testing.T, h *fixture) string {
	t.Helper()
	text, err := io.ReadAll(h.do(request{method: "GET", target: "/metrics"}).Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func connect(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// wantResponse sends a request on conn, expects a response and leaves conn open.
func wantResponse(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := fmt.Fprint(conn, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("got %v and %v, want 200", r, err)
	}
}

// A proxy missing from api.trusted_proxies causes a warning, but not one per request.
func TestUntrustedProxy_LogsWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
		warnings := func() int { return strings.Count(h.log.String(), "api.trusted_proxies") }
		h.do(request{method: "GET", target: "/livez"})
		if n := warnings(); n != 0 {
			t.Errorf("%d warnings without a proxy", n)
		}
		forwarded := request{method: "GET", target: "/livez", headers: map[string]string{"X-Forwarded-For": "203.0.113.9"}}
		for range 10 {
			h.do(forwarded)
		}
		if n := warnings(); n != 1 {
			t.Errorf("%d warnings for 10 requests at once, want 1", n)
		}
		time.Sleep(10 * time.Minute)
		h.do(forwarded)
		if n := warnings(); n != 2 {
			t.Errorf("%d warnings after ten more minutes, want 2", n)
		}
		if !strings.Contains(metricsOf(t, h), "hydrastore_http_untrusted_forwarded_total 11\n") {
			t.Error("the metric does not count 11 requests")
		}
	})
}

// A proxy that relays unfinished bodies cannot take all connections, whether or not the route reads them.
func TestConnections_EvictUnfinishedBodies(t *testing.T) {
	t.Parallel()
	for target, status := range map[string]int{
		"POST /v1/sessions": http.StatusContinue, "GET /livez": http.StatusBadRequest,
		"POST /v1/users": http.StatusUnauthorized, "GET /v1/forward-auth": http.StatusUnauthorized,
	} {
		t.Run(target, func(t *testing.T) {
			t.Parallel()
			h := newFixture(t, longTimeouts, func(c *api.Config) {
				c.MaxConnections = 4
				c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			})
			address := serve(t, h)
			head := target + " HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 100\r\n"
			if status == http.StatusContinue {
				head += "Expect: 100-continue\r\n"
			}
			for range 10 {
				conn := connect(t, address)
				_ = conn.SetDeadline(time.Now().Add(waitTimeout))
				_, _ = io.WriteString(conn, head+"\r\n")
				if r, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || r.StatusCode != status {
					t.Fatalf("got %v and %v, want %d", r, err, status)
				}
			}
			wantResponse(t, connect(t, address))
		})
	}
}

// A request that waits in the server, for a min_index or in a queue, cannot keep its connection. It also ends with it.
func TestConnections_EvictWaitingRequests(t *testing.T) {
	t.Parallel()
	t.Run("check", func(t *testing.T) { testEvictWaitingRequest(t, http.MethodGet) })
	t.Run("logout", func(t *testing.T) { testEvictWaitingRequest(t, http.MethodDelete) })
}

func testEvictWaitingRequest(t *testing.T, method string) {
	t.Parallel()
	h := newFixture(t, longTimeouts, func(c *api.Config) { c.MaxConnections = 1 })
	address := serve(t, h)
	entered, ended := make(chan struct{}, 2), make(chan struct{}, 2)
	h.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
		entered <- struct{}{}
		<-ctx.Done()
		ended <- struct{}{}
		return contract.ErrNoQuorum()
	})
	waiting := startRequest(t, address, method, "/v1/session", h.user.Reveal(), 0, "")
	<-entered
	_, _ = io.WriteString(waiting, "G") // net/http stops watching the connection
	testutil.Eventually(t, "a response on a new connection", func() bool {
		conn := connect(t, address)
		defer conn.Close()
		_, _ = io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
		_, err := http.ReadResponse(bufio.NewReader(conn), nil)
		return err == nil
	})
	testutil.Eventually(t, "the end of the evicted request", func() bool { return len(ended) > 0 })
}
