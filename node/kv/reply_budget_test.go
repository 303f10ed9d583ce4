package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// newServerWithValues stores the strings "small" and "large", and a list that is expensive to read.
func newServerWithValues(t *testing.T) (*nodetest.Server, contract.Keyspace) {
	t.Helper()
	s, k := newServerWithApplication(t)
	fill := "set small x; setrange large 20000 x; rpush list" + strings.Repeat(" x", 3000)
	if err := execCommands(t.Context(), k, fill).Err; err != nil {
		t.Fatal(err)
	}
	return s, k
}

// countResults passes a pipeline to one call of Exec.
func countResults(t *testing.T, k contract.Keyspace, transactions ...string) int {
	t.Helper()
	var pipeline []contract.Transaction
	for _, commands := range transactions {
		pipeline = append(pipeline, parseTransaction(commands))
	}
	results := k.Exec(t.Context(), pipeline)
	for i, result := range results {
		if result.Err != nil {
			t.Errorf("transaction %d: %v", i, result.Err)
		}
	}
	return len(results)
}

func TestExec_ReturnsLargeRepliesBeforeItWaits(t *testing.T) {
	t.Parallel()
	_, k := newServerWithValues(t)
	for next, wantAfterLarge := range map[string]int{"incr n": 1, "lrange list 0 -1": 1, "del none": 1, "get large": 2} {
		if got := countResults(t, k, "get small", next); got != 2 {
			t.Errorf("%s after a small reply: got %d results, want 2", next, got)
		}
		if got := countResults(t, k, "get large", next); got != wantAfterLarge {
			t.Errorf("%s after a large reply: got %d results, want %d", next, got, wantAfterLarge)
		}
	}
}

// A script conflicts with a write and reserves n. A wait for that reservation would add an error to the results.
func TestExec_ReturnsLargeRepliesBeforeItWaitsForReservation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, k := newServerWithValues(t)
		kv.FailWaitsForReservations(k)
		s.Log.SetCommitTime(time.Second)
		for _, conflicting := range []string{"set n 5", "eval return(redis.call('incr',KEYS[1])) 1 n"} {
			go execCommands(t.Context(), kv.NewConnection(k), conflicting)
			synctest.Wait()
		}
		if got := countResults(t, k, "getdel large", "incr n"); got != 1 {
			t.Errorf("got %d results, want 1", got)
		}
		time.Sleep(10 * time.Second) // in the bubble's time: lets the commits finish
		if got := execCommands(t.Context(), k, "incr n"); got.Err != nil || got.Replies[0].Int != 6 {
			t.Errorf("the rest of the pipeline: got %v and %v, want 6", got.Replies, got.Err)
		}
	})
}

func TestReplyBudget_DecidesWhetherReplyWaitsForOwner(t *testing.T) {
	t.Parallel()
	for exhaustedBy, wantBeforeReply := range map[string]int{"blog": 1, "shop": 0} {
		synctest.Test(t, func(t *testing.T) {
			s := nodetest.New(t, nodetest.Options{})
			k, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, "shop")}, "")
			if err != nil {
				t.Fatal(err)
			}
			wantSessions := func(want int) {
				t.Helper()
				list, err := s.ListSessions(t.Context(), operator, session.Filter{User: "shop/42"}, session.PageRequest{})
				if err != nil || len(list.Items) != want {
					t.Errorf("with the share of %s used up: got %d sessions and %v, want %d", exhaustedBy, len(list.Items), err, want)
				}
			}
			kv.ExhaustReplyBudget(k, exhaustedBy)
			s.Log.SetCommitTime(time.Second)
			tx := parseTransaction("setrange large 20000 x; get large")
			tx.Commands = append(tx.Commands, contract.Command{Name: "append", Args: []string{djangoKey, djangoSession(0)}})
			if err := k.Exec(t.Context(), []contract.Transaction{tx})[0].Err; err != nil {
				t.Fatal(err)
			}
			wantSessions(wantBeforeReply)
			time.Sleep(2 * time.Second) // in the bubble's time: lets the commit finish
			wantSessions(1)
		})
	}
}

func TestReplyBudget_LimitsScriptsThatWaitForCommit(t *testing.T) {
	t.Parallel()
	const scripts, slots = 10, 2
	for exhaustedBy, want := range map[string]int{"blog": scripts, "shop": slots} {
		synctest.Test(t, func(t *testing.T) {
			s, k := newServerWithApplication(t)
			kv.ExhaustReplyBudget(k, exhaustedBy)
			s.Log.SetCommitTime(time.Second)
			for i := range scripts {
				eval := fmt.Sprint("eval redis.call('incr',KEYS[1])return(string.rep('x',20000)) 1 key", i)
				go countResults(t, kv.NewConnection(k), eval)
			}
			synctest.Wait()
			_, queued := s.Log.Waiting()
			if got := 1 + queued; got != want {
				t.Errorf("with the share of %s used up: %d scripts have run, want %d", exhaustedBy, got, want)
			}
			time.Sleep(2 * scripts * time.Second) // in the bubble's time: lets the commits finish
		})
	}
}
