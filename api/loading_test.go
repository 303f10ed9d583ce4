package api_test

import (
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/forwardauth"
)

func TestLoading_RejectsRequestsInsteadOfBlocking(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	finish := h.service.Log.BeginLoad(t)
	defer finish()
	unblock := time.AfterFunc(30*time.Second, finish) // a blocked request then succeeds, and fails the test
	defer unblock.Stop()
	var clients sync.WaitGroup
	for _, r := range []request{
		{method: "GET", target: "/v1/session", key: h.admin},
		{method: "GET", target: forwardauth.Path, key: h.admin},
		{method: "GET", target: "/v1/cluster", key: h.admin},
		{method: "POST", target: "/v1/sessions", key: h.trusted, body: `{"user":"ada"}`},
		{method: "GET", target: "/readyz"},
	} {
		clients.Go(func() {
			if got := h.do(r).StatusCode; got != 503 {
				t.Errorf("%s %s: got %d, want 503", r.method, r.target, got)
			}
		})
	}
	clients.Wait()
	if got := h.do(request{method: "GET", target: "/livez"}).StatusCode; got != 200 {
		t.Errorf("/livez: got %d, want 200", got)
	}
	finish()
	if got := h.do(request{method: "GET", target: "/v1/session", key: h.admin}).StatusCode; got != 200 {
		t.Errorf("after the load: got %d, want 200", got)
	}
}
