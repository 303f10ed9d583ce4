package readindex

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// newConfirmer returns the confirmer of leader "a" in term 7, with the other voters "b" and "c".
func newConfirmer(queryTerm func(ctx context.Context, id string) (uint64, error)) *LeadershipConfirmer {
	return &LeadershipConfirmer{
		Self: "a", Timeout: time.Second, QueryTerm: queryTerm,
		Leading: func() (uint64, bool) { return 7, true },
		Commit:  func() uint64 { return 42 },
		Voters:  func() []string { return []string{"a", "b", "c"} },
	}
}

func TestConfirmer_QueriesVotersAddedDuringCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var grown, queriedNewVoter atomic.Bool
		c := newConfirmer(func(ctx context.Context, id string) (uint64, error) {
			grown.Store(true)
			if id == "c" {
				<-ctx.Done()
				return 0, ctx.Err()
			}
			queriedNewVoter.CompareAndSwap(false, id == "d")
			return 7, nil
		})
		c.Voters = func() []string {
			if grown.Load() {
				return []string{"a", "b", "c", "d"}
			}
			return []string{"a", "b", "c"}
		}
		if _, _, err := c.Confirm(t.Context(), nil); err != nil || !queriedNewVoter.Load() {
			t.Errorf("got %v, queried the new voter: %t; want a majority of four", err, queriedNewVoter.Load())
		}
	})
}

func TestConfirmer_FailsWithoutLeadership(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		term      uint64 // of the other voters; 0 if they hang
		stepsDown bool   // when the first query is sent
	}{
		"later term":               {term: 8},
		"steps down while waiting": {stepsDown: true},
		"steps down with majority": {term: 7, stepsDown: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var steppedDown atomic.Bool
				c := newConfirmer(func(ctx context.Context, _ string) (uint64, error) {
					steppedDown.Store(test.stepsDown)
					if test.term == 0 {
						<-ctx.Done()
					}
					return test.term, ctx.Err()
				})
				c.Leading = func() (uint64, bool) { return 7, !steppedDown.Load() }
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, _, err := c.Confirm(ctx, nil); !errors.Is(err, ErrNotLeader) {
					t.Errorf("got %v, want %v", err, ErrNotLeader)
				}
			})
		})
	}
}

func TestConfirmer_CallsOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 2 * time.Millisecond
		c := newConfirmer(func(context.Context, string) (uint64, error) {
			time.Sleep(roundTrip)
			return 7, nil
		})
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				began := time.Now()
				if _, _, err := c.Confirm(t.Context(), nil); err != nil || time.Since(began) != roundTrip {
					t.Errorf("got %v after %v, want a confirmation after its own round trip", err, time.Since(began))
				}
			})
			time.Sleep(roundTrip / 4)
		}
		all.Wait()
	})
}

// One of the two other voters is down, and the other learns the leader's term slightly late.
func TestConfirmer_RetriesVoterInEarlierTerm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const learns = 300 * time.Millisecond
		began := time.Now()
		c := &LeadershipConfirmer{
			Self: "a", Timeout: time.Second,
			Leading: func() (uint64, bool) { return 7, true },
			Commit:  func() uint64 { return 42 },
			Voters:  func() []string { return []string{"a", "late", "lost"} },
			QueryTerm: func(ctx context.Context, id string) (uint64, error) {
				switch {
				case id == "lost":
					<-ctx.Done()
					return 0, ctx.Err()
				case time.Since(began) < learns:
					return 6, nil
				}
				return 7, nil
			},
		}
		defer time.Sleep(2 * c.Timeout) // let the last queries finish
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		index, epoch, err := c.Confirm(ctx, nil)
		if err != nil || index != 42 || epoch != 7 {
			t.Errorf("confirm = %d, %d, %v; want 42, 7", index, epoch, err)
		}
		if took := time.Since(began); took > learns+2*queryBackoff {
			t.Errorf("it took %v, and the voter needed %v", took, learns)
		}
	})
}

// One of the two other voters is queried until it hangs. From then on the other one is.
func TestConfirmer_QueriesMinimalQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const way = time.Millisecond
		var hung atomic.Value // id of the unresponsive voter
		hung.Store("")
		queried := map[string]*atomic.Int64{"b": {}, "c": {}}
		c := &LeadershipConfirmer{
			Self: "a", Timeout: time.Second,
			Leading: func() (uint64, bool) { return 7, true },
			Commit:  func() uint64 { return 42 },
			Voters:  func() []string { return []string{"a", "b", "c"} },
			QueryTerm: func(ctx context.Context, id string) (uint64, error) {
				queried[id].Add(1)
				if id == hung.Load() {
					<-ctx.Done()
					return 0, ctx.Err()
				}
				time.Sleep(way)
				return 7, nil
			},
		}
		defer time.Sleep(2 * c.Timeout) // let the last queries finish
		confirm := func(most time.Duration) {
			t.Helper()
			began := time.Now()
			if _, _, err := c.Confirm(t.Context(), nil); err != nil || time.Since(began) > most {
				t.Errorf("confirmed after %v, %v; want %v at most", time.Since(began), err, most)
			}
		}
		for range 10 {
			confirm(way)
		}
		if b, c := queried["b"].Load(), queried["c"].Load(); b+c != 10 {
			t.Errorf("10 rounds sent %d and %d queries, want 10 in total", b, c)
		}
		hung.Store("b")
		if queried["c"].Load() > 0 {
			hung.Store("c")
		}
		confirm(2*hedgeDelay + way)
		for range 10 {
			confirm(way)
		}
	})
}
