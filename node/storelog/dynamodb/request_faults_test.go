package dynamodb_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// outcome handles one proxied request.
type outcome func(w http.ResponseWriter, r *http.Request, forward func() *http.Response)

// faultProxy is a proxy between a Store and its server. It applies the injected outcomes to the first requests of an
// operation and forwards the rest.
type faultProxy struct {
	*httptest.Server
	server string

	mu       sync.Mutex
	outcomes map[string][]outcome // by operation: "PutItem"
	seen     map[string]int
	date     string // of all responses; "" = the server's
}

func startProxy(t *testing.T, server string) *faultProxy {
	t.Helper()
	w := &faultProxy{server: server, outcomes: map[string][]outcome{}, seen: map[string]int{}}
	w.serveAt(t, testutil.ReserveAddress(t))
	return w
}

// serveAt starts the proxy, or restarts it after Close.
func (y *faultProxy) serveAt(t *testing.T, address string) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	y.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: y}}
	y.Start()
	t.Cleanup(y.Close)
}

func (y *faultProxy) inject(operation string, outcomes ...outcome) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.outcomes[operation], y.seen[operation] = outcomes, 0
}

func (y *faultProxy) count(operation string) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.seen[operation]
}

func (y *faultProxy) setDate(date string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.date = date
}

// ServeHTTP applies the next outcome, or forwards the request.
func (y *faultProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
	y.mu.Lock()
	y.seen[operation]++
	var met outcome
	if list := y.outcomes[operation]; len(list) > 0 {
		met, y.outcomes[operation] = list[0], list[1:]
	}
	date := y.date
	y.mu.Unlock()
	if date != "" {
		w.Header().Set("Date", date)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	forward := func() *http.Response {
		on, err := http.NewRequestWithContext(r.Context(), r.Method, y.server, bytes.NewReader(body))
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		on.Header = r.Header.Clone()
		response, err := http.DefaultTransport.RoundTrip(on)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		return response
	}
	if met == nil {
		met = pass
	}
	met(w, r, forward)
}

func pass(w http.ResponseWriter, _ *http.Request, forward func() *http.Response) {
	response := forward()
	defer response.Body.Close()
	for name, values := range response.Header {
		if w.Header().Get(name) == "" {
			w.Header()[name] = values
		}
	}
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body)
}

// dropResponse forwards the request and closes the connection.
func dropResponse(_ http.ResponseWriter, _ *http.Request, forward func() *http.Response) {
	forward().Body.Close()
	panic(http.ErrAbortHandler)
}

// dropResponseAnd also calls then before it closes the connection.
func dropResponseAnd(then func()) outcome {
	return func(_ http.ResponseWriter, _ *http.Request, forward func() *http.Response) {
		forward().Body.Close()
		then()
		panic(http.ErrAbortHandler)
	}
}

// reject responds with an error without forwarding.
func reject(status int, code string) outcome {
	return func(w http.ResponseWriter, _ *http.Request, _ func() *http.Response) {
		w.Header().Set("Content-Type", "application/x-amz-json-1.0")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, `{"__type":"com.amazonaws.dynamodb.v20120810#`+code+`","message":"as the test wants"}`)
	}
}

// hang never responds.
func hang(_ http.ResponseWriter, r *http.Request, _ func() *http.Response) { <-r.Context().Done() }

func times(n int, f outcome) []outcome {
	list := make([]outcome, n)
	for i := range list {
		list[i] = f
	}
	return list
}
