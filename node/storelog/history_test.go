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

func frequentSnapshots(c *configuration) {
	c.SnapshotEntries, c.Sweep = 100, time.Millisecond
}

// Three servers create, touch and revoke sessions at random while responses are lost and snapshots are taken. All end
// in the same state, as does a server that starts later.
func TestLog_RandomHistoriesConverge(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	store := newMemory()
	servers := []*serverRecord{
		start(t, store, frequentSnapshots), start(t, store, frequentSnapshots), start(t, store, frequentSnapshots),
	}
	servers[0].submit(t, policyWithLimits("web", time.Hour, 50))
	servers[0].submit(t, policyWithLimits("short", time.Second, 0))
	var mu sync.Mutex
	faults := rand.New(rand.NewPCG(seed, 99))
	store.setFault(func(string, bool) error {
		mu.Lock()
		defer mu.Unlock()
		if faults.IntN(20) == 0 {
			return errors.New("the response is lost")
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
		if _, found := servers[0].machine.NextDeadlineMS(); found && servers[0].machine.Stats().Sessions > 50 {
			return errors.New("some are left")
		}
		return nil
	})
	wantEqual(t, append(servers, start(t, store, nil))...)
}

func TestLog_Linearizable(t *testing.T) {
	t.Parallel()
	store := newMemory()
	servers := []*serverRecord{
		start(t, store, frequentSnapshots), start(t, store, frequentSnapshots), start(t, store, frequentSnapshots),
	}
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
					limit := uint32(client*1000 + n + 1)
					value = int(limit)
					_, _, err = s.Submit(t.Context(), &fsmpb.Command{Kind: &fsmpb.Command_PutLimits{PutLimits: &fsmpb.PutLimits{
						MaxSessions: &limit, Caller: &fsmpb.Caller{System: true},
					}}})
				} else if _, _, err = s.ConfirmRead(t.Context()); err == nil {
					read = s.machine.Limits().MaxSessions
				}
				returned := time.Since(began).Nanoseconds()
				if err != nil {
					returned = math.MaxInt64
					if value == 0 {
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

// A server that was paused while the entries it needs were deleted reloads from the snapshot.
func TestCatchUp_LaggingServerLoadsSnapshot(t *testing.T) {
	t.Parallel()
	store := newMemory()
	slow := start(t, store, func(c *configuration) { c.Poll = time.Hour })
	a := start(t, store, frequentSnapshots)
	a.submit(t, policy("web"))
	testutil.Eventually(t, "the slow server has done all that it does by itself", func() error {
		slow.confirm(t)
		if len(slow.Members()) != 2 {
			return errors.New("it is not on the list")
		}
		if n := slow.Status(t.Context()).Failures; n != 1 {
			return fmt.Errorf("of two servers %d may fail, want 1", n)
		}
		return nil
	})
	at := slow.AppliedIndex()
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
	if slow.AppliedIndex() != at {
		t.Fatal("the slow server is not slow")
	}
	wantEqual(t, a, slow)
	if slow.ID() != a.ID() {
		t.Error("the servers name different histories")
	}
}

// The records of crashed writers are deleted, so the store does not grow forever.
func TestSweep_DeletesOrphans(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, frequentSnapshots)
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

// A snapshot that fails, or whose writer stops, does not block the next one. Otherwise the log would fill the store.
func TestSnapshot_AbandonedClaimDoesNotBlock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		// returns the server that writes the next one
		after func(t *testing.T, store *faultyStore, a *serverRecord) *serverRecord
	}{
		{"the store rejected a part", func(_ *testing.T, _ *faultyStore, a *serverRecord) *serverRecord { return a }},
		{"the writer has stopped", func(t *testing.T, store *faultyStore, a *serverRecord) *serverRecord {
			t.Helper()
			if err := a.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			return start(t, store, frequentSnapshots)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a := start(t, store, frequentSnapshots)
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
			more := func(s *serverRecord) {
				for range 50 {
					user++
					s.submit(t, login(named("user", user), "web"))
				}
			}
			testutil.Eventually(t, "a snapshot fails", func() error {
				more(a)
				if !failed.Load() {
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
				more(next)
				if store.count("entry/") >= user {
					return errors.New("all are there")
				}
				return nil
			})
			wantEqual(t, next, start(t, store, nil))
		})
	}
}

// A backup taken on one server includes everything that another one has acknowledged.
func TestAtBarrier_SeesAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	store := newMemory()
	one, two := start(t, store, nil), start(t, store, nil)
	for i := range 20 {
		name := named("p", i)
		one.submit(t, policy(name))
		known := false
		if err := two.RunAtBarrier(t.Context(), func() { known = two.knows(name) }); err != nil || !known {
			t.Fatalf("after %d policies the newest is known: %v, %v", i+1, known, err)
		}
	}
}
