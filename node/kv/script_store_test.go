package kv_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
	"github.com/hydrastore/hydrastore/node/kv"
)

// The log has one entry for each command, so every retry adds one.
func TestEval_NewScriptsOnDistinctKeysDoNotConflict(t *testing.T) {
	t.Parallel()
	const cacheSize, concurrent = 500, 30
	source := func(i int) string { return fmt.Sprintf("return(redis.call('incrby',KEYS[1],%d))", i) }
	for _, earlier := range []int{0, cacheSize - concurrent/2} {
		synctest.Test(t, func(t *testing.T) {
			s, k := newServerWithApplication(t)
			eval := func(i int) {
				got := execCommands(t.Context(), kv.NewConnection(k), fmt.Sprintf("eval %s 1 key%d", source(i), i))
				if got.Err != nil || got.Replies[0].Int != int64(i) {
					t.Errorf("script %d: got %v, %v", i, got.Replies, got.Err)
				}
			}
			for i := range earlier {
				eval(i)
			}
			s.Log.SetCommitTime(time.Millisecond)
			before := s.Log.AppliedIndex()
			var clients sync.WaitGroup
			for i := range concurrent {
				clients.Go(func() { eval(earlier + i) })
			}
			clients.Wait()
			if got := s.Log.AppliedIndex() - before; got != concurrent {
				t.Errorf("after %d earlier scripts, %d new ones took %d entries", earlier, concurrent, got)
			}

			total := earlier + concurrent
			for i := range total {
				got := execCommands(t.Context(), k, "script exists "+script.SHA1(source(i)))
				isCached, want := got.Replies[0].Elems[0].Int == 1, i >= total-cacheSize
				if isCached != want {
					t.Errorf("script %d of %d is cached: %t, want %t", i, total, isCached, want)
				}
			}
		})
	}
}

// loadLongScript stores a script of 20 kB, as BullMQ has them, and returns a call of it.
func loadLongScript(t *testing.T, k contract.Keyspace) (call string) {
	t.Helper()
	source := "return(redis.call('incr',KEYS[1]))--" + strings.Repeat("x", 20_000)
	if err := execCommands(t.Context(), k, "script load "+source).Err; err != nil {
		t.Fatal(err)
	}
	return "evalsha " + script.SHA1(source) + " 1 counter"
}

func TestEvalSHA_LongScriptsShareCommits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const calls = 100
		s, k := newServerWithApplication(t)
		pipeline := slices.Repeat([]contract.Transaction{parseTransaction(loadLongScript(t, k))}, calls)
		before := s.Log.AppliedIndex()
		for done := 0; done < calls; {
			for _, result := range k.Exec(t.Context(), pipeline[done:]) {
				done++
				if result.Err != nil || result.Replies[0].Int != int64(done) {
					t.Fatalf("call %d: got %v, %v", done, result.Replies, result.Err)
				}
			}
		}
		if got := s.Log.AppliedIndex() - before; got > calls/10 {
			t.Errorf("got %d entries for %d calls, want at most a tenth as many", got, calls)
		}
	})
}

func TestEvalSHA_SourceDoesNotCountTowardsMemoryOfTransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const calls = 2000 // with 40 MB of source
		_, k := newServerWithApplication(t)
		commands := slices.Repeat([]string{loadLongScript(t, k)}, calls)
		got := execCommands(t.Context(), k, strings.Join(commands, ";"))
		if got.Err != nil || got.Replies[calls-1].Int != calls {
			t.Errorf("got %d replies and %v, want %d replies", len(got.Replies), got.Err, calls)
		}
	})
}
