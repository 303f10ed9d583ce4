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

// TestWonRoundStaysWon: the configuration gets another voter between the answer
// that decides a round and the moment its callers look.
func TestWonRoundStaysWon(t *testing.T) {
	t.Parallel()
	voters := []string{"a", "b", "c"}
	c := &Confirmer{
		Self: "a", Timeout: time.Second,
		Leading:   func() (uint64, bool) { return 7, true },
		Commit:    func() uint64 { return 42 },
		Voters:    func() []string { return voters },
		QueryTerm: func(context.Context, string) (uint64, error) { return 7, nil },
	}
	r := newRound()
	r.epoch, r.index, r.members = 7, 42, 1
	c.now = r
	c.answer(r, "b", 7, nil)
	if !r.over {
		t.Fatal("two of three voters do not decide the round")
	}
	voters = []string{"a", "b", "c", "d"}
	if won, lost, _ := c.tally(r, map[string]bool{"a": true}); !won || lost {
		t.Errorf("tally = %v, %v; nobody will be asked again, so the round must be won", won, lost)
	}
}

// TestARoundThatBeginsWithoutLeadershipIsLost for all who waited for it; what they read of it was written before they
// were let in.
func TestARoundThatBeginsWithoutLeadershipIsLost(t *testing.T) {
	t.Parallel()
	for range 200 {
		var leads atomic.Bool
		leads.Store(true)
		c := &Confirmer{
			Self: "a", Timeout: time.Second,
			Leading: func() (uint64, bool) { return 7, leads.Load() },
			Commit:  func() uint64 { return 42 },
			Voters:  func() []string { return []string{"a", "b", "c"} },
			QueryTerm: func(context.Context, string) (uint64, error) {
				t.Error("who does not lead asks")
				return 0, nil
			},
		}
		first := newRound()
		first.members = 1
		c.now = first
		waiting := make(chan error, 8)
		for range cap(waiting) {
			go func() {
				_, _, err := c.join(t.Context(), 7, map[string]bool{"a": true})
				waiting <- err
			}()
		}
		for members := 0; members < cap(waiting); runtime.Gosched() {
			c.mu.Lock()
			if c.next != nil {
				members = c.next.members
			}
			c.mu.Unlock()
		}
		leads.Store(false)
		c.exit(first)
		for range cap(waiting) {
			if err := <-waiting; !errors.Is(err, ErrNotLeader) {
				t.Fatalf("got %v, want %v", err, ErrNotLeader)
			}
		}
	}
}

// TestAVoterOfAnEarlierTermIsAskedAgain: of two other voters one is lost, and one learns of the leader's term a moment
// later.
func TestAVoterOfAnEarlierTermIsAskedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const learns = 300 * time.Millisecond
		began := time.Now()
		c := &Confirmer{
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
		defer time.Sleep(2 * c.Timeout) // the last questions end
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		index, epoch, err := c.Confirm(ctx, nil)
		if err != nil || index != 42 || epoch != 7 {
			t.Errorf("confirm = %d, %d, %v; want 42, 7", index, epoch, err)
		}
		if took := time.Since(began); took > learns+2*askPause {
			t.Errorf("it took %v, and the voter needed %v", took, learns)
		}
	})
}

// TestOneVoterOfThreeIsEnough until it hangs: then the other one is asked, now and from then on.
func TestOneVoterOfThreeIsEnough(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const way = time.Millisecond
		var hung atomic.Value // the id of the voter that does not answer
		hung.Store("")
		asked := map[string]*atomic.Int64{"b": {}, "c": {}}
		c := &Confirmer{
			Self: "a", Timeout: time.Second,
			Leading: func() (uint64, bool) { return 7, true },
			Commit:  func() uint64 { return 42 },
			Voters:  func() []string { return []string{"a", "b", "c"} },
			QueryTerm: func(ctx context.Context, id string) (uint64, error) {
				asked[id].Add(1)
				if id == hung.Load() {
					<-ctx.Done()
					return 0, ctx.Err()
				}
				time.Sleep(way)
				return 7, nil
			},
		}
		defer time.Sleep(2 * c.Timeout) // the last questions end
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
		if b, c := asked["b"].Load(), asked["c"].Load(); b+c != 10 {
			t.Errorf("10 rounds asked %d and %d times, want 10 together", b, c)
		}
		hung.Store("b")
		if asked["c"].Load() > 0 {
			hung.Store("c")
		}
		confirm(2*hurry + way)
		for range 10 {
			confirm(way)
		}
	})
}
