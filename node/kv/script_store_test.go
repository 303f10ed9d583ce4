package kv_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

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
