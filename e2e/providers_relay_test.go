//go:build integration

package e2e_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"time"
)

const (
	backchannelPath = "/backchannel-logout"
	// slowRefresh is how long the response to a refresh is held back after the provider has processed it.
	slowRefresh = 10 * time.Second
)

// providerRelay observes the requests between a node and a provider. It is safe for concurrent use.
type providerRelay struct {
	refreshes        atomic.Int64 // that have begun
	refreshStatus    atomic.Int64 // of the last response to one
	delayNextRefresh atomic.Bool
	wrongSecret      atomic.Bool  // replaces the client secret in all requests
	logoutStatus     atomic.Int64 // of the node's last response to a logout token; 0 = none
	refreshing       sync.RWMutex // read-locked by each refresh
}

// withoutRefreshes runs f while no refresh reaches the provider.
func (r *providerRelay) withoutRefreshes(f func()) {
	r.refreshing.Lock()
	defer r.refreshing.Unlock()
	f()
}

func (r *providerRelay) reset() {
	r.delayNextRefresh.Store(false)
	r.wrongSecret.Store(false)
	r.logoutStatus.Store(0)
}

// bufferBody reads a request's body, and replaces it with a copy.
func bufferBody(r *http.Request) []byte {
	body, _ := io.ReadAll(r.Body) // a short body fails the request, which keeps its Content-Length
	r.Body = io.NopCloser(bytes.NewReader(body))
	return body
}

func newRelayProxy(address string) *httputil.ReverseProxy {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", address
			r.SetXForwarded()
			if r.Out.Body != nil { // the server closes a request's body once the response begins, which aborts the copy
				bufferBody(r.Out)
			}
		},
		Transport:    &http.Transport{DisableKeepAlives: true}, // an idle connection blocks a server with one worker
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}

func (r *providerRelay) toProvider(address string) http.Handler {
	others, refreshes := newRelayProxy(address), newRelayProxy(address)
	refreshes.ModifyResponse = func(response *http.Response) error {
		r.refreshStatus.Store(int64(response.StatusCode))
		if r.delayNextRefresh.Swap(false) {
			time.Sleep(slowRefresh)
		}
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if id, _, found := request.BasicAuth(); found && r.wrongSecret.Load() {
			request.SetBasicAuth(id, "a-wrong-client-secret")
		}
		proxy := others
		if bytes.Contains(bufferBody(request), []byte("grant_type=refresh_token")) {
			r.refreshing.RLock()
			defer r.refreshing.RUnlock()
			r.refreshes.Add(1)
			proxy = refreshes
		}
		proxy.ServeHTTP(w, request)
	})
}

func (r *providerRelay) toNode(address string) http.Handler {
	proxy := newRelayProxy(address)
	proxy.ModifyResponse = func(response *http.Response) error {
		if response.Request.URL.Path == backchannelPath {
			r.logoutStatus.Store(int64(response.StatusCode))
		}
		return nil
	}
	return proxy
}
