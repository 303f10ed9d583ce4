package api_test

import (
	"net/http"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestApplicationKey_RejectedOverHTTP(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	created, err := h.service.CreateApplication(t.Context(), contract.Call{Key: h.admin},
		session.Application{Name: "blog"})
	if err != nil {
		t.Fatal(err)
	}
	key := created.Key
	cookie := map[string]string{"Cookie": "__Host-sid=" + key.Reveal()}
	for _, r := range []request{
		{method: "GET", target: forwardAuth, key: key},
		{method: "GET", target: forwardAuth, headers: cookie},
		{method: "GET", target: "/v1/session", key: key},
		{method: "GET", target: "/v1/session", headers: cookie},
		{method: "GET", target: "/v1/users/blog/sessions", key: key},
		{method: "DELETE", target: "/v1/users/blog/sessions", key: key},
		{method: "POST", target: "/v1/session/touch", key: key},
		{method: "POST", target: "/v1/session/rotate", key: key},
		{method: "POST", target: "/v1/session/delegate", body: `{"label":"script"}`, key: key},
	} {
		if got := h.do(r).StatusCode; got != http.StatusUnauthorized {
			t.Errorf("%s %s: got %d, want 401", r.method, r.target, got)
		}
	}
}
