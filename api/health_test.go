package api_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

func healthPaths() []string { return []string{"/livez", "/readyz"} }

// sendRaw sends a request line verbatim, which http.Client would normalize, and returns the response and its body.
func sendRaw(t *testing.T, address, method, target string) (*http.Response, string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "%s %s HTTP/1.0\r\n\r\n", method, target); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(waitTimeout))
	r, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		t.Fatalf("%s %s: %v", method, target, err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, target, err)
	}
	return r, string(body)
}

// HAProxy uses OPTIONS by default and others use HEAD; all get the status of GET. Without a path HAProxy requests "/"
// or "*".
func TestHealth_LoadBalancerMethods(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	address := serve(t, h)
	ready := []string{"/readyz", "/readyz?for=local", "/readyz?check=1&check=2&%zz", "/readyz?for=local&from=lb"}
	send := func(want int) {
		t.Helper()
		for _, target := range ready {
			for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
				if r, _ := sendRaw(t, address, method, target); r.StatusCode != want {
					t.Errorf("%s %s: got %d, want %d", method, target, r.StatusCode, want)
				}
			}
		}
		for _, target := range []string{"*", "/", "/?x=1"} {
			if r, _ := sendRaw(t, address, "OPTIONS", target); r.StatusCode != want {
				t.Errorf("OPTIONS %s: got %d, want %d", target, r.StatusCode, want)
			}
		}
		for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
			if r, _ := sendRaw(t, address, method, "/livez?x=1"); r.StatusCode != http.StatusOK {
				t.Errorf("%s /livez: got %d, want 200", method, r.StatusCode)
			}
		}
	}
	send(http.StatusOK)
	h.service.SetReady(&session.Error{Code: session.CodeNoQuorum, Message: "no leader", RetryAfter: time.Second})
	send(http.StatusServiceUnavailable)
}

// HEAD returns the status and content type of GET on every route, without a body.
func TestRouter_HeadOnGetRoutes(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	requested := 0
	for _, o := range operations(t) {
		if o.method != http.MethodGet || o.path == "/v1/events" { // its GET never ends: see TestEvents_SubscriberLimit
			continue
		}
		requested++
		get := h.do(request{method: "GET", target: o.path, key: h.admin})
		head := h.do(request{method: "HEAD", target: o.path, key: h.admin})
		got := fmt.Sprint(head.StatusCode, " ", head.Header.Get("Content-Type"))
		if want := fmt.Sprint(get.StatusCode, " ", get.Header.Get("Content-Type")); got != want {
			t.Errorf("%v: HEAD got %s, GET %s", o, got, want)
		}
	}
	if requested < 10 {
		t.Errorf("requested %d routes", requested)
	}
	address := serve(t, h)
	for _, target := range []string{"/openapi.yaml", "/v1/session"} {
		if r, body := sendRaw(t, address, "HEAD", target); body != "" || r.ContentLength <= 0 {
			t.Errorf("HEAD %s: got a body of %d bytes, Content-Length %d", target, len(body), r.ContentLength)
		}
	}
}
