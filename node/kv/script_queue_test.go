package kv_test

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

// The request timeout of these tests is a minute of simulated time.

// Each read index would be a round trip, during which the key's reservation also holds up the other nodes.
func TestScriptQueue_LateCallsCostNoReadIndex(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const script, late = "eval return(redis.call('incr',KEYS[1])) 1 counter", 50
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(50 * time.Second)
		var calls sync.WaitGroup
		calls.Go(func() { execCommands(t.Context(), k, script) })
		synctest.Wait()
		before := s.Log.ReadIndexes()
		for range late {
			calls.Go(func() {
				if err := execCommands(t.Context(), kv.NewConnection(k), script).Err; !isOverloaded(err) {
					t.Errorf("got %v, want overloaded", err)
				}
			})
		}
		calls.Wait()
		if got := s.Log.ReadIndexes() - before; got != 0 {
			t.Errorf("got %d read indexes for %d late calls, want none", got, late)
		}
		s.Log.SetCommitTime(0)
		if got := execCommands(t.Context(), k, "incr counter"); got.Err != nil || got.Replies[0].Int != 2 {
			t.Errorf("got %v and %v, want 2: a rejected script has had an effect", got.Replies, got.Err)
		}
	})
}

// The queue admits its first burst whole, because it does not know its rate yet. Later calls should be served, or be
// rejected on arrival. A few become late, because the rate varies: the log also commits the counts of the rejections.
func TestScriptQueue_RecoversFromBurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			// Four such replies fill a batch, so the capacity is at most one call a second.
			script     = "eval return{redis.call('incr',KEYS[1]),string.rep('x',17000)} 1 counter"
			commitTime = 4 * time.Second
			interval   = 100 * time.Millisecond
			duration   = 4 * time.Minute
			burst      = 30 * time.Second
		)
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(commitTime)
		var (
			calls                sync.WaitGroup
			served, rejectedLate atomic.Int64
		)
		begin := time.Now()
		for arrival := range time.Tick(interval) {
			if arrival.Sub(begin) > duration {
				break
			}
			calls.Go(func() {
				err := execCommands(t.Context(), kv.NewConnection(k), script).Err
				switch {
				case err == nil:
					served.Add(1)
				case !isOverloaded(err):
					t.Errorf("got %v, want success or overloaded", err)
				case time.Since(arrival) > 0 && arrival.Sub(begin) > burst:
					rejectedLate.Add(1)
				}
			})
		}
		calls.Wait()
		if rejectedLate.Load() >= served.Load()/2 {
			t.Errorf("got %d rejections after a wait, want fewer than half of the %d served calls",
				rejectedLate.Load(), served.Load())
		}
	})
}

// scanningScript conflicts with all its other calls, but has no key in common with them. So these commit one by one.
const scanningScript = "eval return(redis.call('set',KEYS[1]..redis.call('dbsize'),1)and(redis.call('dbsize'))) 1 c%d:"

// There are more scripts than reservations.
func TestScripts_ConflictsCostFewEntriesEach(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const script, clients = scanningScript, 400
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(time.Millisecond)
		before := s.Log.AppliedIndex()
		incrementTotal(t, k, script, clients, 1)
		if got := s.Log.AppliedIndex() - before; got > 8*clients {
			t.Errorf("got %d entries for %d scripts, want at most 8 for each", got, clients)
		}
	})
}

func TestScripts_ShareCommitsByContendedKey(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"declared":          "eval return(redis.call('incr',KEYS[2])) 2 client%d total",
		"undeclared":        "eval return(redis.call('incr','total')) 1 client%d",
		"different scripts": "eval return(redis.call('incr','total'))--%d 1 client%[1]d",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const clients, rounds = 20, 20
				s, k := newServerWithApplication(t)
				s.Log.SetCommitTime(time.Millisecond)
				before := s.Log.AppliedIndex()
				incrementTotal(t, k, script, clients, rounds)
				if got := s.Log.AppliedIndex() - before; got > clients*rounds/2 {
					t.Errorf("got %d entries for %d scripts, want at most half as many", got, clients*rounds)
				}
			})
		})
	}
}

// The calls wait behind the commit of the first. Each would need a batch of its own to find the contended key.
func TestScripts_LongQueueStaysTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const script, clients = "eval return(redis.call('incr','total')) 1 tenant", 50
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(time.Second)
		kv.BlockInWaitsForReservations(k)
		before := s.Log.ReadIndexes()
		var calls sync.WaitGroup
		start := func(script string) {
			calls.Go(func() {
				if err := execCommands(t.Context(), kv.NewConnection(k), script).Err; err != nil {
					t.Error(err)
				}
			})
		}
		start("eval return(redis.call('incr','tenant')) 1 tenant")
		synctest.Wait()
		kv.MarkContended(k, "total")
		for range clients {
			start(script)
		}
		calls.Wait()
		if got := s.Log.ReadIndexes() - before; got > 5 {
			t.Errorf("got %d batches for %d scripts, want at most 5", got, clients)
		}
	})
}

// The read waits behind a script that moves to a queue whose commit takes a second.
func TestScripts_MoveAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, k := newServerWithApplication(t)
		const read = "eval return(redis.call('exists',KEYS[1])) 1 tenant"
		if err := execCommands(t.Context(), k, read).Err; err != nil { // stores the script
			t.Fatal(err)
		}
		s.Log.SetCommitTime(time.Second)
		kv.BlockInWaitsForReservations(k)
		kv.MarkContended(k, "total")
		releaseOne := kv.HoldScriptSlots(t, k)
		var calls sync.WaitGroup
		begin := time.Now()
		for _, script := range []string{
			"eval return(redis.call('incr',KEYS[1])) 1 total", "eval return(redis.call('incr','total')) 1 tenant", read,
		} {
			calls.Go(func() {
				err := execCommands(t.Context(), kv.NewConnection(k), script).Err
				if waited := time.Since(begin); err != nil || (waited > 0) != (script != read) {
					t.Errorf("%s: got %v after %v, want success, and no wait for the read", script, err, waited)
				}
			})
			synctest.Wait()
		}
		releaseOne()
		calls.Wait()
	})
}

// The times of a node's scripts increase, and thus show the order of their runs.
func TestScripts_ContendedQueuePassesBacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const script, backlog = "eval return(redis.call('time')[2]+0) 1 ", 50
		_, k := newServerWithApplication(t)
		run := func(key string) int64 {
			got := execCommands(t.Context(), kv.NewConnection(k), script+key)
			if got.Err != nil {
				t.Error(got.Err)
				return 0
			}
			return got.Replies[0].Int
		}
		beginMicros := run("first")
		kv.MarkContended(k, "total")
		releaseOne := kv.HoldScriptSlots(t, k)
		var calls sync.WaitGroup
		for i := range backlog {
			calls.Go(func() { run(strconv.Itoa(i)) })
		}
		synctest.Wait()
		calls.Go(func() {
			if place := run("total") - beginMicros; place < 1 || place > 2 {
				t.Errorf("got the place %d behind %d scripts, want the first or second", place, backlog)
			}
		})
		synctest.Wait()
		releaseOne()
		calls.Wait()
	})
}

// All scripts are in the queues of their first keys before any of them conflicts.
func TestScripts_BurstMovesToContendedKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const script, clients = "eval return(redis.call('incr',KEYS[2])) 2 client%d total", 100
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(time.Millisecond)
		before := s.Log.ReadIndexes()
		incrementTotal(t, k, script, clients, 1)
		if got := s.Log.ReadIndexes() - before; got > clients*3/2 {
			t.Errorf("got %d batches for %d scripts, want the first attempts and a few retries", got, clients)
		}
	})
}

// The second wave of conflicting scripts takes all their slots, and waits for further ones.
func TestScripts_ConflictsHoldUpNoOtherScript(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const script, clients = scanningScript, 80
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(time.Millisecond)
		other := kv.NewConnection(k)
		var calls sync.WaitGroup
		calls.Go(func() {
			time.Sleep(3 * clients * time.Millisecond)
			before := s.Log.AppliedIndex()
			got := execCommands(t.Context(), other, "eval return(redis.call('exists',KEYS[1])) 1 other")
			if entries := s.Log.AppliedIndex() - before; got.Err != nil || entries > 10 {
				t.Errorf("got %v after %d entries, want success after at most 10", got.Err, entries)
			}
		})
		incrementTotal(t, k, script, clients, 3)
		calls.Wait()
	})
}

// incrementTotal runs concurrent clients, which repeat a script that returns an incremented counter. format takes the
// client's number.
func incrementTotal(t *testing.T, k contract.Keyspace, format string, clients, rounds int) {
	t.Helper()
	kv.BlockInWaitsForReservations(k)
	var (
		calls sync.WaitGroup
		seen  sync.Map
	)
	for client := range clients {
		conn := kv.NewConnection(k)
		calls.Go(func() {
			for range rounds {
				got := execCommands(t.Context(), conn, fmt.Sprintf(format, client))
				if got.Err != nil {
					t.Errorf("client %d: %v", client, got.Err)
					return
				}
				total := got.Replies[0].Int
				if _, repeated := seen.LoadOrStore(total, true); repeated || total < 1 || total > int64(clients*rounds) {
					t.Errorf("client %d: got %v, want a new count up to %d", client, got.Replies[0], clients*rounds)
				}
			}
		})
	}
	calls.Wait()
}

func isOverloaded(err error) bool { return session.CodeOf(err) == session.CodeOverloaded }
