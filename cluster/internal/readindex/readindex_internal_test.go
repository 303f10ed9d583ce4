package readindex

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A voter is added between the response that decides a round and the moment its callers check.
func TestConfirmer_WonRoundStaysWon(t *testing.T) {
	t.Parallel()
	voters := []string{"a", "b", "c"}
	c := &LeadershipConfirmer{
		Self: "a", Timeout: time.Second,
		Leading:   func() (uint64, bool) { return 7, true },
		Commit:    func() uint64 { return 42 },
		Voters:    func() []string { return voters },
		QueryTerm: func(context.Context, string) (uint64, error) { return 7, nil },
	}
	r := newQuorumRound()
	r.epoch, r.index, r.waiters = 7, 42, 1
	c.current = r
	c.recordResponse(r, "b", 7, nil)
	if !r.finished {
		t.Fatal("two of three voters do not decide the round")
	}
	voters = []string{"a", "b", "c", "d"}
	if won, lost, _ := c.checkRoundQuorum(r, map[string]bool{"a": true}); !won || lost {
		t.Errorf("tally = %v, %v; no more queries will be sent, so the round must be won", won, lost)
	}
}

// The round fails for all waiters. The fields they read are written before they are woken.
func TestConfirmer_RoundWithoutLeadershipFails(t *testing.T) {
	t.Parallel()
	for range 200 {
		var leads atomic.Bool
		leads.Store(true)
		c := &LeadershipConfirmer{
			Self: "a", Timeout: time.Second,
			Leading: func() (uint64, bool) { return 7, leads.Load() },
			Commit:  func() uint64 { return 42 },
			Voters:  func() []string { return []string{"a", "b", "c"} },
			QueryTerm: func(context.Context, string) (uint64, error) {
				t.Error("a non-leader sent a query")
				return 0, nil
			},
		}
		first := newQuorumRound()
		first.waiters = 1
		c.current = first
		waiting := make(chan error, 8)
		for range cap(waiting) {
			go func() {
				_, _, err := c.awaitQuorum(t.Context(), 7, map[string]bool{"a": true})
				waiting <- err
			}()
		}
		for members := 0; members < cap(waiting); runtime.Gosched() {
			c.mu.Lock()
			if c.next != nil {
				members = c.next.waiters
			}
			c.mu.Unlock()
		}
		leads.Store(false)
		c.leaveRound(first)
		for range cap(waiting) {
			if err := <-waiting; !errors.Is(err, ErrNotLeader) {
				t.Fatalf("got %v, want %v", err, ErrNotLeader)
			}
		}
	}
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
