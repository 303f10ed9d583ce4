package servicetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// concurrently runs f n times in parallel, round-robin over the services. It retries overload errors, after which
// nothing was done.
func (e *env) concurrently(n int, f func(i int, s nodetest.Service) error) (errs []error) {
	errs = make([]error, n)
	var work sync.WaitGroup
	for i := range n {
		work.Go(func() {
			for {
				errs[i] = f(i, e.services[i%len(e.services)])
				code := session.CodeOf(errs[i])
				retryable := code == session.CodeOverloaded || code == session.CodeUnavailable
				if !retryable || e.Context().Err() != nil {
					return
				}
				pause(pollInterval)
			}
		})
	}
	work.Wait()
	return errs
}

func concurrentLimits(e *env) {
	const callers, limit = 100, 7
	for _, o := range []session.OnLimit{session.OnLimitReject, session.OnLimitOldest} {
		policy := string(o)
		e.policy(policy[:5], perUser(limit, o))
		issued := make([]session.IssuedSession, callers)
		errs := e.concurrently(callers, func(i int, s nodetest.Service) (err error) {
			issued[i], err = s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: policy[:5]})
			return err
		})
		made, alive := 0, 0
		for i, err := range errs {
			if err == nil {
				made++
				if _, err := e.s.Peek(e.Context(), with(issued[i])); err == nil {
					alive++
				}
			} else if session.CodeOf(err) != session.CodeSessionLimit {
				e.Errorf("%s: login %d: %v", o, i, err)
			}
		}
		wantMade := callers
		if o == session.OnLimitReject {
			wantMade = limit
		}
		if alive != limit || made != wantMade {
			e.Errorf("%s: %d logins succeeded and %d sessions exist; the limit is %d", o, made, alive, limit)
		}
		if got := e.ids(e.admin, session.Filter{User: "ada", Policy: policy[:5]}, 0); len(got) != limit {
			e.Errorf("%s: the list shows %d sessions", o, len(got))
		}
	}
}

func concurrentSingle(e *env) {
	e.policy("one", session.PolicyChange{LimitsChange: session.LimitsChange{SingleSession: ptr(true)}})
	issued := make([]session.IssuedSession, 40)
	for i, err := range e.concurrently(len(issued), func(i int, s nodetest.Service) (err error) {
		issued[i], err = s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: "one"})
		return err
	}) {
		if err != nil {
			e.Errorf("login %d: %v", i, err)
		}
	}
	var active []session.IssuedSession
	numbers := map[uint64]bool{}
	for _, i := range issued {
		numbers[i.Number] = true
		if _, err := e.s.Peek(e.Context(), with(i)); err == nil {
			active = append(active, i)
		}
	}
	if len(active) != 1 || len(numbers) != len(issued) {
		e.Fatalf("%d sessions live, with %d numbers", len(active), len(numbers))
	}
	newest := slices.MaxFunc(issued, func(a, b session.IssuedSession) int { return int(a.Number) - int(b.Number) })
	if active[0].ID != newest.ID {
		e.Errorf("number %d lives, not the newest, %d", active[0].Number, newest.Number)
	}
}

// useConcurrently uses a session in every way on all services until stop is called.
func (e *env) useConcurrently(i session.IssuedSession) (stop func()) {
	ctx, cancel := context.WithCancel(e.Context())
	var work sync.WaitGroup
	var uses atomic.Int64
	for n := range 6 {
		s := e.services[n%len(e.services)]
		work.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				switch n % 3 {
				case 0:
					_, _ = s.Touch(ctx, with(i))
				case 1:
					_, _ = s.PatchAttributes(ctx, e.asAdmin(i), patchOf(fmt.Sprint(n), fmt.Sprint(round)), nil)
				case 2:
					_, _ = s.Check(ctx, with(i))
				}
				uses.Add(1)
			}
		})
	}
	testutil.Eventually(e, "uses under way", func() bool { return uses.Load() > 12 })
	return func() { cancel(); work.Wait() }
}

func logoutIsFinal(e *env) {
	e.policy("web", session.PolicyChange{TouchWindow: ptr(time.Duration(0)), IdleTimeout: ptr(time.Hour)})
	for round := range 5 {
		i := e.loginUnder("ada", "web")
		stop := e.useConcurrently(i)
		_, err := e.services[round%len(e.services)].Logout(e.Context(), with(i))
		e.ok("log out", err)
		for range 10 {
			e.wantInvalid("after logout, with uses in flight", i)
		}
		stop()
		e.wantInvalid("after all", i)
	}
}

func revocationIsFinal(e *env) {
	e.policy("web", session.PolicyChange{TouchWindow: ptr(time.Duration(0)), IdleTimeout: ptr(time.Hour)})
	for round := range 5 {
		i := e.loginUnder("ada", "web")
		stop := e.useConcurrently(i)
		s := e.services[round%len(e.services)]
		var err error
		switch round % 3 {
		case 0:
			_, err = s.RevokeUserSessions(e.Context(), e.admin, "ada", session.UserSessionFilter{})
		case 1:
			_, err = s.RevokeSession(e.Context(), e.admin, i.ID)
		default:
			_, err = s.RevokeSessions(e.Context(), e.admin, session.Filter{Policy: "web"})
		}
		e.ok("revoke", err)
		for range 10 {
			e.wantInvalid("after its revocation, with uses in flight", i)
		}
		stop()
		e.wantInvalid("after all", i)
	}
}

func concurrentRotation(e *env) {
	e.policy("web", session.PolicyChange{RotateGrace: ptr(time.Minute)})
	for range 3 {
		i := e.loginUnder("ada", "web")
		next := make([]session.IssuedSession, 20)
		for n, err := range e.concurrently(len(next), func(n int, s nodetest.Service) (err error) {
			next[n], err = s.Rotate(e.Context(), with(i))
			return err
		}) {
			if err != nil {
				e.Errorf("rotation %d: %v", n, err)
			}
		}
		for n := range next {
			if next[n].Key != next[0].Key {
				e.Errorf("rotation %d has another successor", n)
			}
		}
		e.wantValid("the successor", next[0])
	}
}

func concurrentPatches(e *env) {
	i := e.trustedLogin(session.Login{User: "ada"})
	const callers = 30
	for n, err := range e.concurrently(callers, func(n int, s nodetest.Service) error {
		_, err := s.PatchAttributes(e.Context(), e.asAdmin(i), patchOf(fmt.Sprint("a", n), fmt.Sprint(n)), nil)
		return err
	}) {
		if err != nil {
			e.Errorf("patch %d: %v", n, err)
		}
	}
	if c := e.wantValid("patched", i); len(c.Attributes) != callers {
		e.Errorf("of %d patches %d are there", callers, len(c.Attributes))
	}
	won := atomic.Int64{}
	at := e.wantValid("patched", i).AttributesVersion
	for n, err := range e.concurrently(callers, func(n int, s nodetest.Service) error {
		_, err := s.PatchAttributes(e.Context(), e.asAdmin(i), session.AttributePatch{"one": json.RawMessage(fmt.Sprint(n))},
			&at)
		if err == nil {
			won.Add(1)
		}
		return err
	}) {
		if err != nil && session.CodeOf(err) != session.CodeVersionMismatch {
			e.Errorf("patch %d: %v", n, err)
		}
	}
	if won.Load() != 1 {
		e.Errorf("of the patches with one If-Match %d succeeded", won.Load())
	}
}

func concurrentIdempotency(e *env) {
	issued := make([]session.IssuedSession, 20)
	for n, err := range e.concurrently(len(issued), func(n int, s nodetest.Service) (err error) {
		issued[n], err = s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true,
			IdempotencyKey: "one request"})
		return err
	}) {
		if err != nil {
			e.Errorf("login %d: %v", n, err)
		}
	}
	active := 0
	for _, i := range issued {
		if i.ID != issued[0].ID {
			e.Errorf("two sessions: %v and %v", i.ID, issued[0].ID)
		}
		if _, err := e.s.Peek(e.Context(), with(i)); err == nil {
			active++
		}
	}
	if active != 1 {
		e.Errorf("%d keys work", active)
	}
	if got := e.ids(e.admin, session.Filter{User: "ada"}, 0); len(got) != 1 {
		e.Errorf("the list shows %d sessions", len(got))
	}
}

func concurrentAdmins(e *env) {
	const admins = 6
	calls := make([]contract.Call, admins)
	for i := range admins {
		e.user(numberedUser(i), session.RoleAdmin)
		calls[i] = with(e.login(numberedUser(i)))
	}
	e.update("leave it to the others", "admin", session.UserChange{Roles: &[]session.Role{session.RoleUser}})
	errs := e.concurrently(admins, func(i int, s nodetest.Service) error {
		_, err := s.UpdateUser(
			e.Context(),
			calls[i],
			numberedUser(i),
			session.UserChange{Roles: &[]session.Role{session.RoleUser}},
		)
		return err
	})
	stayed := 0
	for i, err := range errs {
		if err != nil {
			e.wantCode("resign", err, session.CodeConflict)
			stayed++
		}
		if _, err := e.s.ListUsers(e.Context(), calls[i], session.PageRequest{}); (err == nil) != (errs[i] != nil) {
			e.Errorf("admin %d: resigned with %v, and lists users with %v", i, errs[i], err)
		}
	}
	if stayed != 1 {
		e.Errorf("%d admins stayed", stayed)
	}
}

// carriedPatches patches a session while successive logins replace it. The last session must have every acknowledged
// patch. Plaintext patches never block a login; sealed ones may.
func carriedPatches(e *env) {
	checkCarryOver(
		e,
		carryOverCase{
			how:      "in the clear",
			patchers: 4,
			change: func(s nodetest.Service, c contract.Call, p session.AttributePatch) error {
				_, err := s.PatchAttributes(e.Context(), c, p, nil)
				return err
			},
		},
	)
	checkCarryOver(
		e,
		carryOverCase{
			how:         "sealed",
			patchers:    1,
			blocksLogin: true,
			change: func(s nodetest.Service, c contract.Call, p session.AttributePatch) error {
				_, err := s.SealAttributes(e.Context(), c, p, nil)
				return err
			},
		},
	)
}

type carryOverCase struct {
	how         string
	patchers    int // each with its own attribute
	blocksLogin bool
	change      func(s nodetest.Service, c contract.Call, p session.AttributePatch) error
}

func checkCarryOver(e *env, w carryOverCase) {
	const logins = 10
	var present atomic.Pointer[session.IssuedSession]
	first := e.trustedLogin(session.Login{User: "ada"})
	present.Store(&first)
	var patched atomic.Int64
	var patching sync.RWMutex // held for reading during a patch
	ctx, stop := context.WithCancel(e.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	requested, acknowledged := make([]int, w.patchers), make([]int, w.patchers) // the last value of each
	for n := range w.patchers {
		s, name := e.services[len(e.services)-1-n%len(e.services)], fmt.Sprint("n", n)
		work.Go(func() {
			for ctx.Err() == nil {
				requested[n] = acknowledged[n] + 1
				patching.RLock()
				err := w.change(s, e.asAdmin(*present.Load()), patchOf(name, fmt.Sprint(requested[n])))
				patching.RUnlock()
				switch session.CodeOf(err) {
				case "":
					acknowledged[n]++
					patched.Add(1)
				case session.CodeUnauthenticated, session.CodeOverloaded, session.CodeUnavailable:
					// replaced meanwhile, or nothing was done
				default:
					e.Errorf("%s: patch: %v", w.how, err)
					return
				}
			}
		})
	}
	// Either side could win the race every time. So each session is patched before it is replaced, and a login that has
	// lost all its attempts is repeated without patches.
	for range logins {
		before := patched.Load()
		testutil.Eventually(e, "a patch of the present session", func() bool { return patched.Load() > before })
		next, err := replaceSession(e, *present.Load())
		if w.blocksLogin && session.CodeOf(err) == session.CodeConflict {
			patching.Lock()
			next, err = replaceSession(e, *present.Load())
			patching.Unlock()
		}
		e.ok(w.how+": log in", err)
		present.Store(&next)
	}
	stop()
	work.Wait()
	c := e.wantValid("the last of all", *present.Load())
	for n := range w.patchers {
		name, got := fmt.Sprint("n", n), 0
		if value := string(c.Attributes[name]) + string(c.Sealed[name]); value != "" {
			_, err := fmt.Sscan(value, &got)
			e.ok("read the attribute", err)
		}
		if got != acknowledged[n] && got != requested[n] {
			e.Errorf(
				"%s: value %d of %s was acknowledged, %d requested, and the last of %d sessions has %d",
				w.how,
				acknowledged[n],
				name,
				requested[n],
				logins,
				got,
			)
		}
	}
}

// replaceSession logs in with the key of old. It repeats a login that was rejected before it did anything.
func replaceSession(e *env, old session.IssuedSession) (next session.IssuedSession, err error) {
	testutil.Eventually(e, "an admitted login", func() bool {
		next, err = e.s.Login(e.Context(), e.asAdmin(old), session.Login{User: "ada", Trusted: true})
		code := session.CodeOf(err)
		return code != session.CodeOverloaded && code != session.CodeUnavailable
	})
	return next, err
}

func concurrentApplicationChanges(e *env) {
	const rounds, keys = 10, 2
	e.application(session.Application{Name: "shop"})
	for round := range rounds {
		scriptsDisabled, quota := round%2 == 0, int64(round+1)<<20
		changes := []session.ApplicationChange{{ScriptsDisabled: &scriptsDisabled}, {MaxMemoryBytes: &quota}}
		errs := e.concurrently(len(changes)+keys, func(i int, s nodetest.Service) (err error) {
			if i < len(changes) {
				_, _, err = s.UpdateApplication(e.Context(), e.admin, "Shop", changes[i])
			} else {
				_, err = s.IssueApplicationKey(e.Context(), e.admin, "Shop")
			}
			return err
		})
		e.ok("update the application and issue keys", errors.Join(errs...))
		if got := e.getApplication("shop"); got.ScriptsDisabled != scriptsDisabled || got.MaxMemoryBytes != quota {
			e.Fatalf("round %d: got %+v, want ScriptsDisabled %v and a quota of %d", round, got, scriptsDisabled, quota)
		}
	}
}
