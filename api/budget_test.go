package api_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// longTimeouts sets timeouts longer than any test, so that a timeout cannot mask the behaviour under test.
func longTimeouts(c *api.Config) { c.ReadTimeout, c.WriteTimeout = time.Hour, time.Hour }

// startRequest opens a connection and sends a request header that announces length bytes, followed by the start of the
// body.
func startRequest(t *testing.T, address, method, target, key string, length int, body string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if key != "" {
		key = "Authorization: Bearer " + key + "\r\n"
	}
	_, err = fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: x\r\n%sContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n%s", method, target, key, length, body)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func readResponse(t *testing.T, conn net.Conn) *http.Response {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(waitTimeout))
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A request without a valid key is rejected before any of its body arrives.
func TestBody_AuthenticatesBeforeReading(t *testing.T) {
	t.Parallel()
	h := newFixture(t, longTimeouts)
	address := serve(t, h)
	for _, o := range operations(t) {
		if o.RequestBody == nil || o.OperationID == "login" {
			continue
		}
		for name, key := range map[string]string{"unknown": unknownKey(t).Reveal(), "malformed": "x"} {
			conn := startRequest(t, address, o.method, o.path, key, 1000, "")
			t.Logf("%v with an %s key", o, name)
			wantProblem(t, readResponse(t, conn), http.StatusUnauthorized, session.CodeUnauthenticated)
			_ = conn.Close()
		}
	}
}

// Stalled uploads that exceed the budget do not block other clients. The oldest are rejected.
func TestBudget_EvictsSlowUploads(t *testing.T) {
	t.Parallel()
	h := newFixture(t, longTimeouts, func(c *api.Config) { c.MaxHeldBytes = 1 << 20 })
	address := serve(t, h)
	part := `{"user":"ada","password":"` + strings.Repeat("x", 15<<10)
	first := startRequest(t, address, "POST", "/v1/sessions", "", 16<<10, part)
	for range 150 {
		startRequest(t, address, "POST", "/v1/sessions", "", 16<<10, part)
	}
	r := readResponse(t, first)
	wantProblem(t, r, http.StatusServiceUnavailable, session.CodeOverloaded)
	if r.Header.Get("Retry-After") != "1" {
		t.Errorf("got Retry-After %q, want 1", r.Header.Get("Retry-After"))
	}
	login := fmt.Sprintf(`{"user":"ada","password":%q}`, password)
	login += strings.Repeat(" ", 16<<10-len(login))
	for range 100 {
		r := readResponse(t, startRequest(t, address, "POST", "/v1/sessions", "", len(login), login))
		if r.StatusCode != http.StatusCreated {
			t.Fatalf("a login during stalled uploads: got %d, want 201", r.StatusCode)
		}
	}
}

// When requests in progress use the whole budget, new ones are rejected until one finishes.
func TestBudget_KeepsRequestsInProgress(t *testing.T) {
	t.Parallel()
	h := newFixture(t, longTimeouts, func(c *api.Config) { c.MaxHeldBytes = 1 << 20 })
	address := serve(t, h)
	entered, leave := make(chan struct{}), make(chan struct{})
	h.service.SetHook(func(context.Context, string, contract.Call) error {
		entered <- struct{}{}
		<-leave
		return nil
	})
	login := fmt.Sprintf(`{"user":"ada","password":%q}`, password)
	login += strings.Repeat(" ", 16<<10-len(login))
	var served []net.Conn
	for {
		conn := startRequest(t, address, "POST", "/v1/sessions", "", len(login), login)
		rejected := make(chan *http.Response, 1)
		go func() {
			r, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err == nil {
				rejected <- r
			}
		}()
		select {
		case <-entered:
			served = append(served, conn)
			if len(served) > 1<<20/len(login) {
				t.Fatalf("%d bodies of 16 KiB are held, the limit is 1 MiB", len(served))
			}
			continue
		case r := <-rejected:
			wantProblem(t, r, http.StatusServiceUnavailable, session.CodeOverloaded)
		case <-time.After(waitTimeout):
			t.Fatal("no response")
		}
		break
	}
	if len(served) < 20 {
		t.Errorf("%d bodies of 16 KiB were served at once, want at least 20 within 1 MiB", len(served))
	}
	close(leave)
}

// Unread responses count against the same budget, and the oldest are dropped.
func TestBudget_EvictsSlowReaders(t *testing.T) {
	t.Parallel()
	h := newFixture(t, longTimeouts, func(c *api.Config) { c.MaxHeldBytes = 1 << 20 })
	// A socket would buffer entire responses.
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	ended := make(chan error, 1)
	go func() { ended <- h.server.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = h.server.Shutdown(ctx) // disconnects clients that have not read
		if err := <-ended; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	send := func() *bufio.Reader {
		client, server := net.Pipe()
		t.Cleanup(func() { _ = client.Close() })
		l.conns <- server
		_ = client.SetDeadline(time.Now().Add(waitTimeout))
		if _, err := io.WriteString(client, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		r := bufio.NewReaderSize(client, 16)
		if _, err := r.Peek(1); err != nil { // the response has started
			t.Fatal(err)
		}
		return r
	}
	read := func(from *bufio.Reader) (int, error) {
		r, err := http.ReadResponse(from, nil)
		if err != nil {
			return 0, err
		}
		n, err := io.Copy(io.Discard, r.Body)
		return int(n), err
	}
	size, err := read(send())
	if err != nil || size < 4<<10 {
		t.Fatalf("got %d bytes and %v, want some KiB of metrics", size, err)
	}
	readers := []*bufio.Reader{send()}
	for held := 0; held <= 1<<20; held += size {
		readers = append(readers, send())
	}
	if n, err := read(readers[0]); err == nil {
		t.Errorf("the first response was kept for a client that did not read: it got %d bytes", n)
	}
	if n, err := read(readers[len(readers)-1]); err != nil || n < size {
		t.Errorf("the last client got %d bytes and %v, want all, at least %d", n, err, size)
	}
}

// pipeListener returns unbuffered connections.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { close(l.closed); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }

// unknownKey returns a well-formed key that matches no session.
func unknownKey(t *testing.T) session.Key {
	t.Helper()
	key, err := session.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}
