package storelog_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// small makes snapshots frequent.
func small(c *configuration) {
	c.SnapshotEntries, c.SnapshotBytes, c.Sweep = 100, 1, time.Millisecond
}

// Three servers make, use and end sessions at random, while answers are lost and snapshots are made: all have the
// same state, and so has one that comes later.
func TestRandomHistoriesGiveEqualStates(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	store := newMemory()
	servers := []*server{start(t, store, small), start(t, store, small), start(t, store, small)}
	servers[0].submit(t, timed("web", time.Hour, 50))
	servers[0].submit(t, timed("short", time.Second, 0))
	var mu sync.Mutex
	faults := rand.New(rand.NewPCG(seed, 99))
	store.setFault(func(string, bool) error {
		mu.Lock()
		defer mu.Unlock()
		if faults.IntN(20) == 0 {
			return errors.New("the answer is lost")
		}
		return nil
	})
	var work sync.WaitGroup
	for client := range 12 {
		random := rand.New(rand.NewPCG(seed, uint64(client)))
		work.Go(func() {
			var keys [][]byte
			for range 100 {
				c := login(named("user", random.IntN(20)), []string{"web", "short"}[random.IntN(2)])
				if len(keys) > 0 && random.IntN(3) == 0 {
					c = &fsmpb.Command{
						Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{KeyHash: keys[random.IntN(len(keys))]}},
					}
				} else {
					keys = append(keys, c.GetCreateSession().KeyHash)
				}
				if _, _, err := servers[random.IntN(3)].Submit(t.Context(), c); err != nil &&
					session.CodeOf(err) != session.CodeOutcomeUnknown {
					t.Errorf("client %d: %v", client, err)
				}
			}
		})
	}
	work.Wait()
	store.setFault(nil)
	testutil.Eventually(t, "short sessions end", func() error {
		if _, some := servers[0].machine.NextDeadlineMS(); some && servers[0].machine.Stats().Sessions > 50 {
			return errors.New("some are left")
		}
		return nil
	})
	wantEqual(t, append(servers, start(t, store, nil))...)
}

// Reads and writes of one value at three servers look as if there were one copy.
func TestReadsAndWritesAreLinearizable(t *testing.T) {
	t.Parallel()
	store := newMemory()
	servers := []*server{start(t, store, small), start(t, store, small), start(t, store, small)}
	model := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, output any) (bool, any) {
			if written := input.(int); written > 0 {
				return true, written
			}
			return output == state, state
		},
	}
	var mu sync.Mutex
	var history []porcupine.Operation
	began := time.Now()
	var work sync.WaitGroup
	for client := range 6 {
		work.Go(func() {
			for n := range 60 {
				s, value, read := servers[(client+n)%3], 0, 0
				called := time.Since(began).Nanoseconds()
				var err error
				if n%4 == 0 {
					most := uint32(client*1000 + n + 1)
					value = int(most)
					_, _, err = s.Submit(t.Context(), &fsmpb.Command{Kind: &fsmpb.Command_PutLimits{PutLimits: &fsmpb.PutLimits{
						MaxSessions: &most, Caller: &fsmpb.Caller{System: true},
					}}})
				} else if _, _, err = s.Confirm(t.Context()); err == nil {
					read = s.machine.Limits().MaxSessions
				}
				returned := time.Since(began).Nanoseconds()
				if err != nil {
					if returned = math.MaxInt64; value == 0 {
						continue
					}
				}
				mu.Lock()
				history = append(
					history,
					porcupine.Operation{ClientId: client, Input: value, Call: called, Output: read, Return: returned},
				)
				mu.Unlock()
			}
		})
	}
	work.Wait()
	if len(history) < 300 {
		t.Errorf("only %d operations succeeded", len(history))
	}
	if result := porcupine.CheckOperationsTimeout(model, history, time.Minute); result != porcupine.Ok {
		t.Errorf("the history is %s", result)
	}
	wantEqual(t, servers...)
}

// A server that followed nothing while the entries it needs were deleted goes on from the snapshot.
func TestASlowFollowerStartsFromTheSnapshot(t *testing.T) {
	t.Parallel()
	store := newMemory()
	slow := start(t, store, func(c *configuration) { c.Poll = time.Hour })
	a := start(t, store, small)
	a.submit(t, policy("web"))
	testutil.Eventually(t, "the slow server has done all that it does by itself", func() error {
		if slow.confirm(t); len(slow.Members()) != 2 {
			return errors.New("it is not on the list")
		}
		if n := slow.Status(t.Context()).Failures; n != 1 {
			return fmt.Errorf("of two servers %d may fail, want 1", n)
		}
		return nil
	})
	at := slow.Applied()
	user := 0
	testutil.Eventually(t, "entries that the slow server needs are deleted", func() error {
		for range 50 {
			user++
			a.submit(t, login(named("user", user), "web"))
		}
		if store.count("entry/") >= user {
			return errors.New("all are there")
		}
		return nil
	})
	if slow.Applied() != at {
		t.Fatal("the slow server is not slow")
	}
	wantEqual(t, a, slow)
	if slow.ID() != a.ID() {
		t.Error("the servers name different histories")
	}
}

// What crashed writers leave behind goes, and the store does not grow for ever.
func TestLeftoversAreSwept(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, small)
	a.submit(t, policy("web"))
	for _, name := range []string{"part/CRASHED/000000", "entry/CRASHED"} {
		if _, err := store.Put(t.Context(), name, []byte("0 0 \nleftover"), ""); err != nil {
			t.Fatal(err)
		}
	}
	user := 0
	testutil.Eventually(t, "leftovers are swept", func() error {
		for range 50 {
			user++
			a.submit(t, login(named("user", user), "web"))
		}
		if n := store.count("part/CRASHED") + store.count("entry/CRASHED"); n > 0 {
			return errors.New("some are left")
		}
		return nil
	})
	wantEqual(t, a, start(t, store, nil))
}

// A snapshot that fails, or whose writer stops, does not hold up the next one. Otherwise the log fills the store.
func TestNobodyWaitsForASnapshotThatWasGivenUp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		after func(t *testing.T, store *faulty, a *server) *server // who writes the next one
	}{
		{"the store refused a part", func(_ *testing.T, _ *faulty, a *server) *server { return a }},
		{"the writer has stopped", func(t *testing.T, store *faulty, a *server) *server {
			t.Helper()
			if err := a.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			return start(t, store, small)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a := start(t, store, small)
			a.submit(t, policy("web"))
			var failed atomic.Bool
			store.setFault(func(name string, done bool) error {
				if done && strings.HasPrefix(name, "part/") {
					failed.Store(true)
					return errors.New("no room")
				}
				return nil
			})
			user := 0
			more := func(s *server) {
				for range 50 {
					user++
					s.submit(t, login(named("user", user), "web"))
				}
			}
			testutil.Eventually(t, "a snapshot fails", func() error {
				if more(a); !failed.Load() {
					return errors.New("none was begun")
				}
				return nil
			})
			testutil.Eventually(t, "what was written is deleted", func() error {
				if store.count("part/") > 0 {
					return errors.New("some parts are there")
				}
				return nil
			})
			next := c.after(t, store, a)
			store.setFault(nil)
			testutil.Eventually(t, "entries are deleted", func() error {
				if more(next); store.count("entry/") >= user {
					return errors.New("all are there")
				}
				return nil
			})
			wantEqual(t, next, start(t, store, nil))
		})
	}
}

// TestBetweenSeesAllThatWasAcknowledged: a backup that one server takes holds what another one has acknowledged before.
func TestBetweenSeesAllThatWasAcknowledged(t *testing.T) {
	t.Parallel()
	store := newMemory()
	one, two := start(t, store, nil), start(t, store, nil)
	for i := range 20 {
		name := named("p", i)
		one.submit(t, policy(name))
		known := false
		if err := two.Between(t.Context(), func() { known = two.knows(name) }); err != nil || !known {
			t.Fatalf("after %d policies the newest is known: %v, %v", i+1, known, err)
		}
	}
}
