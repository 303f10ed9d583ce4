package api_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// newProxiedFixture returns a fixture whose requests come through a trusted proxy.
func newProxiedFixture(t *testing.T, change func(*api.Config)) *fixture {
	return newFixture(t, func(c *api.Config) {
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} // of httptest
		change(c)
	})
}

func (r request) from(client string) request {
	r.headers = map[string]string{"X-Forwarded-For": client}
	return r
}

func TestTurns_BoundRunnableRequestsOfOneSubnet(t *testing.T) {
	t.Parallel()
	for _, r := range []request{guessedLogin(), {method: "GET", target: "/v1/sessions"}} {
		synctest.Test(t, func(t *testing.T) {
			h := newProxiedFixture(t, func(*api.Config) {})
			h.service.SetHook(func(context.Context, string, contract.Call) error { return errThrottled })
			for range 8 { // the flood's subnet counts as busy
				h.do(r.from("10.0.0.1"))
			}
			var runnable atomic.Int64
			idle := make(chan struct{})
			h.server.SetYield(func() {
				runnable.Add(1)
				<-idle
			})
			share := int64(runtime.GOMAXPROCS(0)+1) / 2
			var clients sync.WaitGroup
			for i := range 3 * share {
				clients.Go(func() { h.do(r.from(fmt.Sprint("10.0.0.", i%200))) })
			}
			synctest.Wait()
			clients.Go(func() { h.do(r.from("10.0.1.1")) })
			synctest.Wait()
			if got := runnable.Load(); got != share+1 {
				t.Errorf("%s: %d requests are runnable, want %d of the flood and one other", r.method, got, share)
			}
			close(idle)
			clients.Wait()
		})
	}
}

// forwardingConn is a trusted proxy's connection that always has input.
type forwardingConn struct{ net.Conn }

func (forwardingConn) RemoteAddr() net.Addr       { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }
func (forwardingConn) Read(p []byte) (int, error) { return len(p), nil }

func TestTurns_ProxiedRequestWithLongHeaderTakesClientTurn(t *testing.T) {
	t.Parallel()
	h := newProxiedFixture(t, func(*api.Config) {})
	for _, fields := range []int{1, 300} { // accepted and rejected
		turns := 0
		limits := connlimit.Limits{Total: 1, Trusted: func(netip.Addr) bool { return true }, Yield: func() { turns++ }}
		conn := connlimit.New(limits).Add(forwardingConn{})
		_, _ = conn.Read(make([]byte, 4096))
		r := httptest.NewRequestWithContext(httpx.WithLimitedConn(t.Context(), conn), "GET", "/", nil)
		r.Header["Accept"] = make([]string, fields)
		h.server.LimitHeaderFields(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
		if turns != 2 {
			t.Errorf("%d fields: got %d turns, want one before the header is parsed and one after", fields, turns)
		}
	}
}

func TestTurns_FreshSubnetsOfOneAllocationGetOneShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const perSlice = 16
		h := newProxiedFixture(t, func(*api.Config) {})
		page := request{method: "GET", target: "/v1/sessions"}
		limit := 2 * perSlice * runtime.GOMAXPROCS(0)
		pass := make(chan struct{})
		defer close(pass)
		h.server.SetYield(func() { <-pass })
		var served atomic.Int64
		for i := range 3 * limit {
			go func() {
				h.do(page.from(fmt.Sprintf("2001:db8:%x::1", i)))
				served.Add(1)
			}()
		}
		synctest.Wait()
		var isServed atomic.Bool
		go func() {
			h.do(page.from("172.16.0.1"))
			isServed.Store(true)
		}()
		for synctest.Wait(); !isServed.Load(); synctest.Wait() {
			pass <- struct{}{}
		}
		if got := int(served.Load()); got > limit {
			t.Errorf("a new client has waited for %d requests of the flood, want at most %d", got, limit)
		}
	})
}

// The node is so busy that no turn ends.
func TestTurns_FloodFromManySubnetsGetsOneShare(t *testing.T) {
	t.Parallel()
	const office = "172.16.0.1"
	for name, other := range map[string]string{"known subnet": office, "new subnet": "172.17.0.1"} {
		synctest.Test(t, func(t *testing.T) {
			h := newProxiedFixture(t, func(*api.Config) {})
			page := request{method: "GET", target: "/v1/sessions"}
			share := (runtime.GOMAXPROCS(0) + 1) / 2
			flood := func(i int) request { return page.from(fmt.Sprintf("10.%d.%d.1", i/256, i%256)) }
			h.do(request{method: "GET", target: "/v1/session", key: h.user}.from(office))
			for range 8 {
				h.do(page.from(office))
				for i := range 3 * share {
					h.do(flood(i))
				}
			}
			var runnable atomic.Int64
			idle := make(chan struct{})
			h.server.SetYield(func() {
				runnable.Add(1)
				<-idle
			})
			var clients sync.WaitGroup
			for i := range 3 * share {
				clients.Go(func() { h.do(flood(i)) })
			}
			synctest.Wait()
			ofFlood := int(runnable.Load())
			clients.Go(func() { h.do(page.from(other)) })
			synctest.Wait()
			if got := int(runnable.Load()); ofFlood != share || got != share+1 {
				t.Errorf("%d requests of the flood are runnable and %d of a %s, want %d and 1", ofFlood, got-ofFlood, name, share)
			}
			close(idle)
			clients.Wait()
		})
	}
}

// runnableOf returns how many of n requests get a slot on a node that is so busy that no turn ends.
func (h *fixture) runnableOf(n int, nth func(int) request) int {
	var runnable atomic.Int64
	idle := make(chan struct{})
	h.server.SetYield(func() {
		runnable.Add(1)
		<-idle
	})
	var clients sync.WaitGroup
	defer clients.Wait()
	defer close(idle)
	for i := range n {
		clients.Go(func() { h.do(nth(i)) })
	}
	synctest.Wait()
	return int(runnable.Load())
}

func TestTurns_SubnetsOfOneCallerGetOneShare(t *testing.T) {
	t.Parallel()
	for name, authenticate := range map[string]func(t *testing.T, h *fixture, i int) request{
		"user": func(_ *testing.T, h *fixture, _ int) request {
			return request{method: "GET", target: "/v1/session", key: h.user}
		},
		"service": func(_ *testing.T, h *fixture, i int) request {
			return request{method: "POST", target: "/v1/sessions", key: h.trusted, body: fmt.Sprintf(`{"user":"u%d"}`, i)}
		},
		"a service's users": func(t *testing.T, h *fixture, i int) request {
			key := h.trustedLogin(t, h.trusted, session.Login{User: fmt.Sprint("u", i)})
			return request{method: "GET", target: "/v1/session", key: key}
		},
		"no key": func(*testing.T, *fixture, int) request { return request{method: "GET", target: "/livez"} },
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newProxiedFixture(t, func(*api.Config) {})
			share := (runtime.GOMAXPROCS(0) + 1) / 2
			address := func(i int) string { return fmt.Sprintf("2001:%x::1", 1+i) }
			for i := range 3 * share {
				if status := h.do(authenticate(t, h, i).from(address(i))).StatusCode; status >= http.StatusBadRequest {
					t.Fatalf("%s: got status %d", name, status)
				}
			}
			page := request{method: "GET", target: "/v1/sessions"}
			if got := h.runnableOf(3*share, func(i int) request { return page.from(address(i)) }); got != share {
				t.Errorf("%s: %d requests are runnable, want %d", name, got, share)
			}
		})
	}
}

func (h *fixture) trustedLogin(t *testing.T, caller session.Key, login session.Login) session.Key {
	t.Helper()
	login.Trusted = true
	issued, err := h.service.Login(t.Context(), contract.Call{Key: caller}, login)
	if err != nil {
		t.Fatal(err)
	}
	return issued.Key
}

// An authenticated subnet gets a slot beside a flood that has all slots of the unauthenticated ones.
func TestTurns_EveryValidKeyAuthenticatesItsSubnet(t *testing.T) {
	t.Parallel()
	const office = "172.16.0.1"
	for _, r := range []request{
		{method: "GET", target: "/v1/session"}, {method: "DELETE", target: "/v1/session"},
		{method: "POST", target: "/v1/session/touch"}, {method: "GET", target: forwardAuth},
	} {
		for isValid, further := range map[bool]int{true: 1, false: 0} {
			synctest.Test(t, func(t *testing.T) {
				h := newProxiedFixture(t, func(*api.Config) {})
				switch {
				case !isValid:
					r.key = unknownKey(t)
				case r.target == forwardAuth:
					r.key = h.trustedLogin(t, h.admin, session.Login{User: "ann", Site: "example.com"})
				default:
					r.key = h.user
				}
				h.do(r.from(office))
				share := (runtime.GOMAXPROCS(0) + 1) / 2
				page := request{method: "GET", target: "/v1/sessions"}
				got := h.runnableOf(3*share, func(i int) request {
					if i == 0 {
						return page.from(office)
					}
					return page.from(fmt.Sprintf("2001:%x::1", i))
				})
				if got != share+further {
					t.Errorf("%s %s, valid %t: %d requests are runnable, want %d", r.method, r.target, isValid, got, share+further)
				}
			})
		}
	}
}

func TestTurns_LogNamesTheShedSubnet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newProxiedFixture(t, func(*api.Config) {})
		var busy atomic.Bool
		h.server.SetYield(func() {
			if busy.Load() {
				time.Sleep(time.Minute)
			}
		})
		readIndex := make(chan struct{})
		h.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
			<-readIndex
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return cmp.Or(contract.TakeTurn(ctx), error(errThrottled))
		})
		var clients sync.WaitGroup
		for range 32 * runtime.GOMAXPROCS(0) {
			clients.Go(func() { h.do(guessedLogin().from("10.0.7.9")) })
		}
		synctest.Wait()
		busy.Store(true)
		close(readIndex)
		clients.Wait()
		if got := h.log.String(); !strings.Contains(got, `"subnet":"10.0.7.0"`) {
			t.Errorf("the log names no subnet:\n%s", got)
		}
	})
}

func TestTurns_FollowTheReadIndexExceptInChecksAndProbes(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	for target, want := range map[string]int64{"/v1/session": 0, "/readyz": 0, "/livez": 0, "/v1/sessions": 2} {
		turns.Store(0)
		if w := h.do(request{method: "GET", target: target, key: h.admin}); w.StatusCode != 200 || turns.Load() != want {
			t.Errorf("%s: got %d after %d turns, want 200 after %d", target, w.StatusCode, turns.Load(), want)
		}
	}
}

// withWaitingChecks starts n checks from one subnet. They get their read index when release is called.
func (h *fixture) withWaitingChecks(r request, n int) (release func() (statuses map[int]int)) {
	readIndex := make(chan struct{})
	h.service.SetHook(func(context.Context, string, contract.Call) error {
		<-readIndex
		return nil
	})
	results := make(chan int)
	for range n {
		go func() { results <- h.do(r.from("10.0.7.9")).StatusCode }()
	}
	synctest.Wait()
	return func() map[int]int {
		close(readIndex)
		statuses := map[int]int{}
		for range n {
			statuses[<-results]++
		}
		return statuses
	}
}

const unpacedChecks = 128

func TestTurns_FollowTheReadIndexOfChecksInCrowd(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"/v1/session", "/v1/forward-auth"} {
		synctest.Test(t, func(t *testing.T) {
			h := newProxiedFixture(t, func(*api.Config) {})
			var turns atomic.Int64
			h.server.SetYield(func() { turns.Add(1) })
			check := request{method: "GET", target: target, key: h.user}
			for _, test := range []struct{ checks, wantTurns int }{{unpacedChecks + 1, 1}, {unpacedChecks, 0}} {
				turns.Store(0)
				release := h.withWaitingChecks(check, test.checks)
				before := int(turns.Load())
				release()
				if got := int(turns.Load()); before != 0 || got != test.wantTurns {
					t.Errorf("%d checks of %s took %d turns, %d of them before the read index; want %d after it",
						test.checks, target, got, before, test.wantTurns)
				}
			}
		})
	}
}

func TestTurns_CheckThatTimesOutIsRetryable(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"/v1/session", "/v1/forward-auth"} {
		synctest.Test(t, func(t *testing.T) {
			h := newProxiedFixture(t, func(*api.Config) {})
			check := request{method: "GET", target: target, key: h.user}
			usual := h.do(check).StatusCode
			h.server.SetYield(func() { time.Sleep(time.Hour) }) // no further check gets a turn in time
			late := 10 * runtime.GOMAXPROCS(0)
			statuses := h.withWaitingChecks(check, unpacedChecks+late)()
			served, rejected := statuses[usual], statuses[http.StatusServiceUnavailable]
			if served < unpacedChecks || rejected < late/2 || served+rejected != unpacedChecks+late {
				t.Errorf("%s: got statuses %v, want %d served and most others rejected with 503", target, statuses, unpacedChecks)
			}
		})
	}
}

func TestTurns_GrowWithTheBody(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.service.SetHook(func(context.Context, string, contract.Call) error { return errThrottled })
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	for want, r := range map[int64]request{1: guessedLogin(), 9: largeLogin()} {
		turns.Store(0)
		h.do(r)
		if turns.Load() != want {
			t.Errorf("a body of %d bytes took %d turns, want %d", len(r.body), turns.Load(), want)
		}
	}
}

// withWaitingRequests runs test against a server with a small budget, in which no request completes.
func withWaitingRequests(t *testing.T, test func(send func(request) (isServed bool))) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := newProxiedFixture(t, func(c *api.Config) { c.MaxHeldBytes = 2 * c.MaxOperatorBodyBytes })
		var served atomic.Int64
		respond := make(chan struct{})
		h.service.SetHook(func(context.Context, string, contract.Call) error {
			served.Add(1)
			<-respond
			return errThrottled
		})
		var clients sync.WaitGroup
		test(func(r request) bool {
			before := served.Load()
			clients.Go(func() { h.do(r) })
			synctest.Wait()
			return served.Load() > before
		})
		close(respond)
		clients.Wait()
	})
}

// largeLogin counts against the budget.
func largeLogin() request {
	login := guessedLogin()
	login.body += strings.Repeat(" ", 16<<10-len(login.body))
	return login
}

func TestBudget_OneSubnetLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	check := request{method: "GET", target: "/v1/session", key: unknownKey(t), chunked: true}.from("10.0.0.1")
	check.headers["Cookie"] = strings.Repeat("x", 16<<10)
	for _, flood := range []request{largeLogin().from("10.0.0.1"), check} {
		withWaitingRequests(t, func(send func(request) bool) {
			for send(flood) {
			}
			if !send(largeLogin().from("10.0.1.1")) {
				t.Errorf("%s: the waiting requests of one subnet leave no room for another", flood.target)
			}
		})
	}
}

func TestBudget_FullBudgetFailsNoSmallRequest(t *testing.T) {
	t.Parallel()
	withWaitingRequests(t, func(send func(request) bool) {
		for subnet := 0; send(largeLogin().from(fmt.Sprintf("10.%d.%d.1", subnet/256, subnet%256))); subnet++ {
		}
		for i := range 100 {
			if !send(guessedLogin().from("10.0.0.1")) {
				t.Errorf("small login %d is rejected", i)
				return
			}
		}
	})
}

// observedWriter calls beforeWrite when a response is about to reach the client.
type observedWriter struct {
	*httptest.ResponseRecorder
	beforeWrite func()
}

func (w observedWriter) Write(b []byte) (int, error) {
	w.beforeWrite()
	return w.ResponseRecorder.Write(b)
}

func TestEncodingSlot_EndsBeforeResponseIsWritten(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(*api.Config) {})
	var steps []string
	h.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
		return contract.TakeEncodingSlot(ctx, func() (func(), error) {
			steps = append(steps, "acquire")
			return func() { steps = append(steps, "release") }, nil
		})
	})
	r := httptest.NewRequest("GET", "/v1/cluster", nil)
	r.Header.Set("Authorization", "Bearer "+h.admin.Reveal())
	w := observedWriter{httptest.NewRecorder(), func() { steps = append(steps, "write") }}
	h.server.Handler(false).ServeHTTP(w, r)
	if got, want := strings.Join(steps, " "), "acquire release write"; got != want || w.Code != http.StatusOK {
		t.Errorf("got %q and status %d, want %q", got, w.Code, want)
	}
}

func TestTurns_ClientThatHasLeftGetsOnlyStatus(t *testing.T) {
	t.Parallel()
	for _, leaves := range []bool{false, true} {
		h := newProxiedFixture(t, func(*api.Config) {})
		ctx, cancel := context.WithCancel(t.Context())
		h.service.SetHook(func(context.Context, string, contract.Call) error {
			if leaves {
				cancel()
			}
			return fairqueue.ErrOverloaded("requests")
		})
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(ctx, "POST", "/v1/sessions", strings.NewReader(`{"user":"a","password":"b"}`))
		r.Header.Set("Content-Type", "application/json")
		h.server.Handler(false).ServeHTTP(w, r)
		cancel()
		if isEmpty := w.Body.Len() == 0; w.Code != http.StatusServiceUnavailable || isEmpty != leaves {
			t.Errorf("the client leaves: %t; got %d with the body %q", leaves, w.Code, w.Body)
		}
	}
}
