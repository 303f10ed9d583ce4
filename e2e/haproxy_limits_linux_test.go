//go:build integration

package e2e_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// balancerConnectionLimit is lower than the shipped limit, so that the tests need few file descriptors.
const balancerConnectionLimit = 16

// stubbedBalancer is HAProxy in front of an HTTP server, which also stands in for the nodes' Redis ports.
type stubbedBalancer struct {
	api, redis string
	held       atomic.Int32 // requests for /slow, which last until they are canceled
}

func startStubbedBalancer(t *testing.T) *stubbedBalancer {
	b := new(stubbedBalancer)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/readyz":
			fmt.Fprint(w, "ready") // HAProxy takes a response without a body for that of a draining node
		case "/slow":
			b.held.Add(1)
			<-r.Context().Done()
			b.held.Add(-1)
		}
	}))
	t.Cleanup(backend.Close)
	config := strings.NewReplacer(
		"gt 4096", fmt.Sprint("gt ", balancerConnectionLimit),
		"timeout server 15s", "timeout server 1h", // so that no timeout cancels a request
	).Replace(mustReadText(t, "../deploy/haproxy.cfg"))
	address := backend.Listener.Addr().String()
	node := &server{api: address, redis: address}
	b.api, b.redis, _ = launchBalancer(t, &cluster{nodes: []*server{node, node, node}}, config)
	testutil.Eventually(t, "HAProxy to respond", func() error { return probeFrom(t, "127.0.0.1", b.api) })
	return b
}

// httpConnFrom returns a connection that stays open until the test ends.
func httpConnFrom(t *testing.T, source, address string) (*httpConn, error) {
	conn, err := connectFrom("tcp", address, net.ParseIP(source))
	if err != nil {
		return nil, err
	}
	l := &httpConn{address: address, conn: conn, reader: bufio.NewReader(conn)}
	t.Cleanup(l.close)
	return l, nil
}

func probeFrom(t *testing.T, source, address string) error {
	l, err := httpConnFrom(t, source, address)
	if err != nil {
		return err
	}
	_, err = l.expect(http.StatusOK, ready())
	return err
}

func TestHAProxy_DeliversAndCountsAbandonedRequests(t *testing.T) {
	t.Parallel()
	b := startStubbedBalancer(t)
	for range balancerConnectionLimit {
		l, err := httpConnFrom(t, "127.1.0.1", b.api)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(l.conn, "DELETE /slow HTTP/1.1\r\nHost: localhost\r\n\r\n")
		l.close()
	}
	testutil.Eventually(t, "the requests to arrive", func() bool { return b.held.Load() == balancerConnectionLimit })
	if err := probeFrom(t, "127.1.0.1", b.api); err == nil {
		t.Error("a connection beyond the limit was served")
	}
}

func TestHAProxy_LimitsConnectionsOfOneAddress(t *testing.T) {
	t.Parallel()
	b := startStubbedBalancer(t)
	ports := []string{b.api, b.redis}
	for i := range balancerConnectionLimit {
		if err := probeFrom(t, "127.1.0.1", ports[i%2]); err != nil {
			t.Fatal(err)
		}
	}
	for _, port := range ports {
		if err := probeFrom(t, "127.1.0.1", port); err == nil {
			t.Errorf("%s served a connection beyond the limit", port)
		}
		if err := probeFrom(t, "127.1.0.2", port); err != nil {
			t.Errorf("from another address: %v", err)
		}
	}
}

func TestHAProxy_OffersOnlyHTTP1(t *testing.T) {
	t.Parallel()
	b := startStubbedBalancer(t)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	client := http.Client{Transport: transport, Timeout: responseTimeout}
	response, err := client.Get("http://" + b.api + "/readyz")
	if err == nil {
		response.Body.Close()
		t.Errorf("got a response in %s, want an error", response.Proto)
	}
}
