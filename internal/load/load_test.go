package load_test

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// store serves its first check in 1 ms, the next in 2 ms, up to 100 ms, and then starts over. Every tenth logout fails.
type store struct {
	mu       sync.Mutex
	requests int
	creates  int
	logouts  int
	unknown  int // checks of keys that it did not create
	alive    map[session.Key]bool
}

var errTenth = errors.New("each tenth fails")

func (s *store) wait() {
	s.mu.Lock()
	s.requests++
	n := (s.requests-1)%100 + 1
	s.mu.Unlock()
	time.Sleep(time.Duration(n) * time.Millisecond)
}

func (s *store) Create(context.Context, string, string) (session.Key, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.creates++
	key, err := session.NewKey(rand.Reader)
	s.alive[key] = true
	return key, err
}

func (s *store) Check(_ context.Context, key session.Key, _ contract.Consistency) error {
	s.wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.alive[key] {
		s.unknown++
	}
	return nil
}

func (s *store) Logout(_ context.Context, key session.Key) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.alive, key)
	s.logouts++
	if s.logouts%10 == 0 {
		return errTenth
	}
	return nil
}

// One caller makes a hundred checks that take 1 to 100 ms.
func TestRun_MeasuresLatency(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &store{alive: map[session.Key]bool{}}
		l := load.Generator{Workload: load.Check, Stores: []load.Store{s}, Sessions: 3}
		if err := l.CreateSessions(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		result := l.Run(t.Context(), 1, 5049*time.Millisecond) // ends during the hundredth check
		stats := result.Total()
		if stats.Successes() != 100 || stats.Failures() != 0 || s.unknown != 0 || result.Elapsed != 5050*time.Millisecond {
			t.Fatalf("got %d successes and %d failures in %v, %d keys unknown",
				stats.Successes(), stats.Failures(), result.Elapsed, s.unknown)
		}
		for q, ms := range map[float64]time.Duration{0.01: 1, 0.5: 50, 0.99: 99, 1: 100} {
			want := ms * time.Millisecond
			if got := stats.Quantile(q); got < want || got > want+want/100 {
				t.Errorf("quantile %v: got %v, want %v to 1 %%", q, got, want)
			}
		}
	})
}

// 100 requests comprise about 93 checks, 4 logins and 3 logouts. Failures are counted separately.
func TestRun_MixedWorkload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &store{alive: map[session.Key]bool{}}
		l := load.Generator{Workload: load.Mixed, Stores: []load.Store{s}, Sessions: 3}
		if err := l.CreateSessions(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		result := l.Run(t.Context(), 8, 200*time.Second)
		all := result.Total()
		total := float64(all.Successes() + all.Failures())
		for name, want := range map[string]float64{"check": 0.93, "create": 0.04, "logout": 0.03} {
			stats := result.Operations[name]
			if got := float64(stats.Successes()+stats.Failures()) / total; got < want-0.01 || got > want+0.01 {
				t.Errorf("%s: got a part of %.3f, want %.2f", name, got, want)
			}
		}
		if all.Failures() != uint64(s.logouts/10) || !errors.Is(all.LastError, errTenth) {
			t.Errorf("got %d failures, the last one %v; want %d", all.Failures(), all.LastError, s.logouts/10)
		}
	})
}

// Load.First selects the store of a single caller.
func TestRun_FirstSelectsStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stores := []*store{{alive: map[session.Key]bool{}}, {alive: map[session.Key]bool{}}}
		l := load.Generator{Workload: load.Check, Stores: []load.Store{stores[0], stores[1]}, Sessions: 1}
		if err := l.CreateSessions(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		for l.First = range 4 {
			l.Run(t.Context(), 1, time.Microsecond)
		}
		if stores[0].requests != 2 || stores[1].requests != 2 {
			t.Errorf("got %d and %d requests, want 2 and 2", stores[0].requests, stores[1].requests)
		}
	})
}
