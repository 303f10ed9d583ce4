package api_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// Parts of a PROXY protocol header, from section 2.2 of its specification.
const (
	proxySignature = "\r\n\r\n\x00\r\nQUIT\n"
	proxyLocal     = "\x20\x00\x00\x00"
)

// proxyHeader builds a version 2 PROXY header for TCP in the addresses' family, followed by tail.
func proxyHeader(client, server, tail string) string {
	from, to := netip.MustParseAddrPort(client), netip.MustParseAddrPort(server)
	family := "\x11"
	if from.Addr().Is6() {
		family = "\x21"
	}
	body := append(from.Addr().AsSlice(), to.Addr().AsSlice()...)
	body = binary.BigEndian.AppendUint16(body, from.Port())
	body = binary.BigEndian.AppendUint16(body, to.Port())
	body = append(body, tail...)
	return proxySignature + "\x21" + family + string(binary.BigEndian.AppendUint16(nil, uint16(len(body)))) + string(body)
}

// serveProxied serves a fixture on loopback; trusted is the network that may send PROXY headers.
func serveProxied(t *testing.T, trusted string, change ...func(*api.Config)) (address string, seen *atomic.Value) {
	t.Helper()
	change = append(change, func(c *api.Config) {
		c.ProxyProtocol, c.TrustedProxies = true, []netip.Prefix{
			netip.MustParsePrefix(trusted),
			netip.MustParsePrefix("198.51.100.0/24"),
		}
	})
	h := newFixture(t, change...)
	seen = &atomic.Value{}
	h.service.SetHook(
		func(_ context.Context, _ string, c contract.Call) error { seen.Store(c.Address.String()); return nil },
	)
	return serve(t, h), seen
}

const plainRequest = "POST /v1/session/touch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %KEY\r\nConnection: " +
	"close\r\nX-Forwarded-For: 203.0.113.99\r\n\r\n"

// exchange sends raw bytes and returns the response status, or 0 if the connection closes without a response.
func exchange(t *testing.T, c net.Conn, text string) int {
	t.Helper()
	if err := c.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write([]byte(text)); err != nil {
		return 0
	}
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	defer r.Body.Close()
	return r.StatusCode
}

// anyKey returns an unknown but well-formed key, so that the request reaches the service.
func anyKey(t *testing.T) string {
	t.Helper()
	key, err := session.NewKey(strings.NewReader(strings.Repeat("k", 64)))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(plainRequest, "%KEY", key.Reveal())
}

func TestProxyProtocol(t *testing.T) {
	t.Parallel()
	const server = "192.0.2.200:8700"
	type outcome struct {
		status int
		client string
	}
	rejected := outcome{}
	for name, c := range map[string]struct {
		trusted, header string
		want            outcome
	}{
		"IPv4": {"127.0.0.1/32", proxyHeader("192.0.2.7:999", server, ""), outcome{401,
			"192.0.2.7"}},
		"IPv6": {"127.0.0.1/32", proxyHeader("[2001:db8::7]:999", "[2001:db8::1]:8700", ""),
			outcome{401, "2001:db8::7"}},
		"IPv4 in IPv6": {"127.0.0.1/32", proxyHeader("[::ffff:192.0.2.7]:999",
			"[::ffff:192.0.2.200]:8700", ""), outcome{401, "192.0.2.7"}},
		"with more behind it": {"127.0.0.1/32", proxyHeader("192.0.2.7:999", server, "\x03\x00\x04abcd"),
			outcome{401, "192.0.2.7"}},
		"a proxy behind the proxy": {"127.0.0.1/32", proxyHeader("198.51.100.1:999", server, ""), outcome{401,
			"203.0.113.99"}},
		"the proxy's own connection": {"127.0.0.1/32", proxySignature + proxyLocal, outcome{401, "203.0.113.99"}},
		"from a trusted one without": {"127.0.0.1/32", "", rejected},
		"version 1":                  {"127.0.0.1/32", "PROXY TCP4 192.0.2.7 192.0.2.200 999 8700\r\n", rejected},
		"an unknown family":          {"127.0.0.1/32", proxySignature + "\x21\x00\x00\x00", rejected},
		"UDP": {"127.0.0.1/32", strings.Replace(proxyHeader("192.0.2.7:999", server, ""),
			"\x21\x11", "\x21\x12", 1), rejected},
		"a Unix socket": {"127.0.0.1/32", proxySignature + "\x21\x31\x00\xd8" + strings.Repeat("x",
			216), rejected},
		"version 3": {"127.0.0.1/32", strings.Replace(proxyHeader("192.0.2.7:999", server, ""),
			"\x21\x11", "\x31\x11", 1), rejected},
		"too short for its addresses": {"127.0.0.1/32", proxySignature + "\x21\x11\x00\x04abcd", rejected},
		"two of them": {"127.0.0.1/32", strings.Repeat(proxyHeader("192.0.2.7:999", server, ""), 2),
			outcome{400, ""}},
		"from one who is not trusted":          {"10.0.0.0/8", proxyHeader("192.0.2.7:999", server, ""), outcome{400, ""}},
		"from one who is not trusted, without": {"10.0.0.0/8", "", outcome{401, "127.0.0.1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, seen := serveProxied(t, c.trusted)
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			got := outcome{status: exchange(t, conn, c.header+anyKey(t))}
			got.client, _ = seen.Load().(string)
			if got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

// The header precedes the handshake, as TCP load balancers send it.
func TestProxyProtocol_BeforeTLS(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	address, seen := serveProxied(
		t,
		"127.0.0.1/32",
		func(c *api.Config) { c.TLSCertFile, c.TLSKeyFile = certFile, keyFile },
	)
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(proxyHeader("192.0.2.7:999", "192.0.2.200:8700", ""))); err != nil {
		t.Fatal(err)
	}
	secured := tls.Client(conn, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12})
	if got := exchange(t, secured, anyKey(t)); got != 401 || seen.Load() != "192.0.2.7" {
		t.Errorf("got %d from %v", got, seen.Load())
	}
}

// One client's connections displace its own, not those of the load balancer's other clients.
func TestProxyProtocol_LimitsConnectionsByClient(t *testing.T) {
	t.Parallel()
	address, _ := serveProxied(t, "127.0.0.1/32", longTimeouts, func(c *api.Config) {
		c.MaxConnections, c.MaxConnectionsPerNetwork, c.IdleTimeout = 8, 4, time.Hour
	})
	connectAs := func(client string) net.Conn {
		conn := connect(t, address)
		if _, err := conn.Write([]byte(proxyHeader(client, "192.0.2.200:8700", ""))); err != nil {
			t.Fatal(err)
		}
		wantResponse(t, conn)
		return conn
	}
	other := connectAs("192.0.2.7:999")
	for range 20 {
		connectAs("203.0.113.7:999")
	}
	wantResponse(t, other)
}

// A missing header holds its connection no longer than the HTTP header timeout, and blocks no other connection.
func TestProxyProtocol_HeaderTimeout(t *testing.T) {
	t.Parallel()
	address, seen := serveProxied(t, "127.0.0.1/32", func(c *api.Config) { c.ReadHeaderTimeout = 3 * time.Second })
	silent, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	other, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if got := exchange(t, other, proxyHeader("192.0.2.7:999", "192.0.2.200:8700", "")+anyKey(t)); got != 401 ||
		seen.Load() != "192.0.2.7" {
		t.Errorf("beside a silent connection: got %d from %v", got, seen.Load())
	}
	if got := exchange(t, silent, ""); got != 0 && got != http.StatusRequestTimeout && got != http.StatusBadRequest {
		t.Errorf("the silent connection: got %d, want its end", got)
	}
}
