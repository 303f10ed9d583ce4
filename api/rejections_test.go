package api_test

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestRejections_SlowDownOnlyUnsharedConnections(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		proxy, service bool
		want           time.Duration
	}{
		"direct": {want: 50 * time.Millisecond}, "proxy": {proxy: true}, "service": {service: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newThrottlingFixture(t, test.proxy)
			login := guessedLogin()
			if test.service {
				login.key = h.trusted
			}
			began := time.Now()
			for range 210 {
				wantProblem(t, h.do(login), 429, session.CodeThrottled)
			}
			if took := time.Since(began); took != test.want {
				t.Errorf("%s: 210 rejections took %v, want %v", name, took, test.want)
			}
		})
	}
}

var errThrottled = &session.Error{Code: session.CodeThrottled, Message: "too many attempts", RetryAfter: time.Second}

// newThrottlingFixture returns a fixture whose service rejects every call.
func newThrottlingFixture(t *testing.T, viaProxy bool) *fixture {
	h := newFixture(t, func(c *api.Config) {
		if viaProxy {
			c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} // of httptest
		}
	})
	h.service.SetHook(func(context.Context, string, contract.Call) error { return errThrottled })
	return h
}

func guessedLogin() request {
	return request{method: "POST", target: "/v1/sessions", body: `{"user":"ada","password":"a guess"}`}
}
