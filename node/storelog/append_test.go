package storelog_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// Limits are exact while two servers log users in concurrently.
func TestLimits_ExactAcrossServers(t *testing.T) {
	t.Parallel()
	const limit, attempts = 10, 200
	store := newMemory()
	servers := []*serverRecord{start(t, store, nil), start(t, store, nil)}
	servers[0].submit(t, policyWithLimits("few", time.Hour, limit))
	var made, rejected atomic.Int64
	var work sync.WaitGroup
	for i := range attempts {
		work.Go(func() {
			result, _, err := servers[i%2].Submit(t.Context(), login(named("user", i), "few"))
			switch {
			case err != nil:
				t.Errorf("login %d: %v", i, err)
			case result.Rejection == nil:
				made.Add(1)
			case session.CodeOf(fsm.ResultError(result)) == session.CodeSessionLimit:
				rejected.Add(1)
			default:
				t.Errorf("login %d: %v", i, result)
			}
		})
	}
	work.Wait()
	if made.Load() != limit || rejected.Load() != attempts-limit {
		t.Errorf("%d logins succeeded and %d were rejected, want %d and %d", made.Load(), rejected.Load(), limit,
			attempts-limit)
	}
	wantEqual(t, servers...)
}

// A head swap whose response is lost may have succeeded, failed, or succeed later. In each case the command's result
// matches the log.
func TestAppend_ResolvesLostResponses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		done bool // the swap succeeded before its response was lost
	}{{"done", true}, {"not done", false}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a, b := start(t, store, nil), start(t, store, nil)
			var lost atomic.Int64
			store.setFault(func(name string, done bool) error {
				if name == "head" && done == c.done && lost.Add(1)%3 != 0 {
					return errors.New("the response is lost")
				}
				return nil
			})
			var work sync.WaitGroup
			for i := range 20 {
				work.Go(func() {
					result, _, err := []*serverRecord{a, b}[i%2].Submit(
						t.Context(),
						policy(named("p", i)),
					) // already_exists if it were in the log twice
					if err != nil || result.Rejection != nil {
						t.Errorf("policy %d: %v, %v", i, result, err)
					}
				})
			}
			work.Wait()
			if lost.Load() == 0 {
				t.Error("no response was lost")
			}
			store.setFault(nil)
			wantEqual(t, a, b)
		})
	}
}

// A failover of the store begins during a swap. Its duration must not count as the time that the next batch will take,
// or the writes that have waited for it are rejected. Time is simulated.
func TestAppend_OutageDuringSwapShedsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := newMemory()
		a := newServer(t, store, nil)
		a.confirm(t)
		end := time.Now().Add(3500 * time.Millisecond)
		store.setFault(func(name string, _ bool) error {
			if name == "head" && time.Now().Before(end) {
				return errors.New("the response is lost")
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		var writers sync.WaitGroup
		for _, name := range []string{"in-flight", "queued"} {
			writers.Go(func() {
				if _, _, err := a.Submit(ctx, policy(name)); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
			synctest.Wait()
		}
		writers.Wait()
	})
}

// A writer that stops between writing the entry and the head leaves only an orphaned record.
func TestAppend_CrashBeforeSwapHasNoEffect(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, func(c *configuration) { c.Poll = time.Hour })
	b := start(t, store, nil)
	reject := &session.Error{Code: session.CodeUnavailable, Message: "the store is away"}
	store.setFault(func(name string, done bool) error {
		if name == "head" && !done {
			return reject
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, _, err := a.Submit(ctx, policy("crashed")); session.CodeOf(err) != session.CodeUnavailable {
		t.Errorf("the writer's caller got %v, want %s: it is certainly not done", err, session.CodeUnavailable)
	}
	if store.count("entry/") == 0 {
		t.Error("the writer has left no entry behind: the test shows nothing")
	}
	store.setFault(nil)
	b.submit(t, policy("next"))
	if b.knows("crashed") {
		t.Error("an entry counts that the head never named")
	}
	wantEqual(t, a, b)
}

// While an earlier write has an unknown outcome, or the store hangs before the swap, later commands fail with a
// definite error.
func TestAppend_UnsentCommandsFailDefinitely(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		at   string // the write that hangs: a tick, or the caller's own entry
	}{{"behind another write", "head"}, {"while its entry is written", "entry/"}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a := start(t, store, nil)
			a.submit(t, policyWithLimits("short", time.Second, 0))
			a.submit(t, login("ada", "short"))
			hangs, release := make(chan struct{}), make(chan struct{})
			var once sync.Once
			store.setFault(func(name string, done bool) error {
				if !done && strings.HasPrefix(name, c.at) {
					once.Do(func() { close(hangs) })
					<-release
				}
				return nil
			})
			defer close(release)
			if c.at == "head" {
				<-hangs // ada's session is due
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			if _, _, err := a.Submit(ctx, policy("later")); session.CodeOf(err) != session.CodeUnavailable {
				t.Errorf("got %v, want %s", err, session.CodeUnavailable)
			}
		})
	}
}

func TestAppend_FullStoreFailsFast(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	store.setFault(func(name string, _ bool) error {
		if strings.HasPrefix(name, "entry/") {
			return &session.Error{Code: session.CodeOverloaded, Message: "the store is out of memory"}
		}
		return nil
	})
	if _, _, err := a.Submit(t.Context(), policy("big")); session.CodeOf(err) != session.CodeOverloaded {
		t.Errorf("got %v, want %s", err, session.CodeOverloaded)
	}
	if _, _, err := a.ConfirmRead(t.Context()); err != nil {
		t.Errorf("reads need no room, and got %v", err)
	}
}

// Sessions expire on time without any writes, because one of the servers appends a tick.
func TestTick_ExpiresSessionsWhenIdle(t *testing.T) {
	t.Parallel()
	store := newMemory()
	servers := []*serverRecord{start(t, store, nil), start(t, store, nil), start(t, store, nil)}
	servers[0].submit(t, policyWithLimits("short", time.Second, 0))
	for i := range 700 {
		servers[i%3].submit(t, login(named("user", i), "short"))
	}
	for i, s := range servers {
		testutil.Eventually(t, fmt.Sprintf("server %d ends all sessions", i), func() error {
			if n := s.machine.Stats().Sessions; n != 0 {
				return fmt.Errorf("%d are left", n)
			}
			return nil
		})
	}
	wantEqual(t, servers...)
}

// A reader does not see an expired session, even if the servers that should tick do not.
func TestConfirm_AppendsOverdueTick(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, func(c *configuration) { c.Poll = time.Hour })
	a.submit(t, policyWithLimits("short", time.Second, 0))
	a.submit(t, login("ada", "short"))
	store.ahead.Store(int64(2 * time.Second))
	a.confirm(t)
	a.confirm(t) // the time is known from the previous response
	if n := a.machine.Stats().Sessions; n != 0 {
		t.Errorf("a read sees %d sessions a second after their end", n)
	}
}

// If the store has no clock, a server with a wrong clock cannot expire the others' sessions.
func TestApply_RejectsFutureEntries(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := launch(t, store, func(c *configuration) { c.MaxAhead, c.RequestTimeout = 10*time.Second, 100*time.Millisecond })
	a.awaitServing(t)
	b := start(t, skewedStore{store}, nil)
	b.submit(t, policy("tomorrow"))
	a.awaitUnready(t, "NTP")
	_, _, err := a.ConfirmRead(t.Context())
	if session.CodeOf(err) != session.CodeUnavailable || !strings.Contains(fmt.Sprint(err), "NTP") {
		t.Errorf("got %v, want %s and what to do", err, session.CodeUnavailable)
	}
	if a.knows("tomorrow") || a.Ready() == nil {
		t.Error("the server applied the entry, or reports that it is ready")
	}
}

// skewedStore is a store as seen from a machine whose clock is a day ahead.
type skewedStore struct{ storelog.Store }

func (a skewedStore) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	records, now, err := a.Store.Get(ctx, names...)
	return records, now.Add(24 * time.Hour), err
}

// A timeout is reported as a store error, not as a missing quorum.
func TestOutage_ReportedAsStoreError(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	a.submit(t, policy("web"))
	store.setFault(func(string, bool) error { return errors.New("no response") })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, _, write := a.Submit(ctx, policy("later"))
	_, _, read := a.ConfirmRead(ctx)
	for what, err := range map[string]error{"write": write, "read": read} {
		if session.CodeOf(err) != session.CodeUnavailable || !strings.Contains(fmt.Sprint(err), "the store did not respond") {
			t.Errorf("%s: got %v, want %s", what, err, session.CodeUnavailable)
		}
	}
}

func TestAppend_WithdrawalsDoNotHoldUpTheBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 50 * time.Millisecond
		s := newServer(t, distantStore{memory.New(time.Now), roundTrip}, nil)
		s.confirm(t)
		s.submit(t, policy("web"))
		var impatient sync.WaitGroup
		defer impatient.Wait()
		for i := range 200 {
			impatient.Go(func() {
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(time.Duration(i+1)*roundTrip/2, cancel)
				_, _, _ = s.Submit(ctx, login(named("user", i), "web"))
			})
		}
		synctest.Wait()
		began := time.Now()
		s.submit(t, login("ada", "web"))
		if got := int(time.Since(began) / roundTrip); got > 20 {
			t.Errorf("a login beside a series of withdrawals took %d round trips, want at most 20", got)
		}
	})
}

func TestConfirm_ReturnsWhileSessionsExpireOnSlowStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		near := newServer(t, store, nil)
		near.confirm(t)
		near.submit(t, policyWithLimits("short", 10*time.Second, 0))
		far := newServer(t, distantStore{store, 200 * time.Millisecond}, nil)
		for i := range 100 {
			near.submit(t, login(named("user", i), "short"))
			time.Sleep(100 * time.Millisecond) // of the fake clock
		}
		far.confirm(t)
		if far.machine.Stats().Sessions == 0 {
			t.Error("a read waited until all sessions had expired")
		}
	})
}
