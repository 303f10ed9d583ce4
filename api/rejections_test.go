package api_test

import (
	"context"
	"net"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/connlimit"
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

func TestFailures_TakeTurnsWithoutHoldingSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newProxiedFixture(t, func(*api.Config) {})
		var heldSlots, runnable, responses atomic.Int64
		timeout, idle := make(chan struct{}), make(chan struct{})
		h.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
			_ = contract.TakeEncodingSlot(ctx, func() (func(), error) {
				heldSlots.Add(1)
				return func() { heldSlots.Add(-1) }, nil
			})
			<-timeout
			return contract.ErrNoQuorum()
		})
		h.server.SetYield(func() {
			select {
			case <-timeout:
				runnable.Add(1)
				<-idle
			default:
			}
		})
		slots := int64(max(2, runtime.GOMAXPROCS(0)))
		var clients sync.WaitGroup
		for range 3 * slots {
			clients.Go(func() {
				wantProblem(t, h.do(guessedLogin().from("10.0.0.1")), 503, session.CodeNoQuorum)
				responses.Add(1)
			})
			synctest.Wait()
		}
		close(timeout)
		synctest.Wait()
		if responses.Load() > 0 || heldSlots.Load() > 0 || runnable.Load() > slots {
			t.Errorf("got %d responses, %d held slots and %d runnable requests; want 0, 0 and at most %d",
				responses.Load(), heldSlots.Load(), runnable.Load(), slots)
		}
		close(idle)
		clients.Wait()
	})
}

// A client can leave on thousands of connections at once. An evicted connection counts towards no limit.
func TestFailures_AwaitTurnUntilServerClosesConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newProxiedFixture(t, func(*api.Config) {})
		h.service.SetHook(func(context.Context, string, contract.Call) error { return contract.ErrNoQuorum() })
		idle := make(chan struct{})
		var others sync.WaitGroup
		defer others.Wait()
		defer close(idle)
		h.server.SetYield(func() { <-idle })
		check := func(ctx context.Context) {
			r := httptest.NewRequestWithContext(ctx, "GET", "/v1/session", nil)
			r.Header.Set("Authorization", "Bearer "+h.trusted.Reveal())
			h.server.Handler(false).ServeHTTP(httptest.NewRecorder(), r)
		}
		for range 8 + runtime.GOMAXPROCS(0) { // they take all slots
			others.Go(func() { check(t.Context()) })
		}
		synctest.Wait()

		raw, _ := net.Pipe()
		conn := connlimit.New(connlimit.Limits{Total: 1}).Add(raw)
		ctx, disconnect := context.WithCancel(httpx.WithLimitedConn(t.Context(), conn))
		disconnect()
		var ended atomic.Bool
		go func() {
			check(ctx)
			ended.Store(true)
		}()
		synctest.Wait()
		if ended.Load() {
			t.Error("the request of a client that has left took no turn")
		}
		conn.Close()
		synctest.Wait()
		if !ended.Load() {
			t.Error("the request of a closed connection still waits")
		}
	})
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
