package kv_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// openWithLargeSet creates an application whose key "set" makes SINTERCARD expensive.
func openWithLargeSet(t *testing.T, s *nodetest.Server, name string) contract.Keyspace {
	t.Helper()
	k, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, name)}, "")
	if err != nil {
		t.Fatal(err)
	}
	add := []string{"sadd", "set"}
	for i := range 5000 {
		add = append(add, strconv.Itoa(i))
	}
	if err := execCommand(t, k, add...); err != nil {
		t.Fatal(err)
	}
	return k
}

func execCommand(t *testing.T, k contract.Keyspace, words ...string) error {
	command := contract.Command{Name: words[0], Args: words[1:]}
	result := k.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{command}}})[0]
	if result.Err == nil && result.Replies[0].Kind == keyspace.KindError {
		return keyspace.Error(result.Replies[0].Str)
	}
	return result.Err
}

func TestProcessors_AreSharedByAllLongComputationsOfOneApplication(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop, blog := openWithLargeSet(t, s, "shop"), openWithLargeSet(t, s, "blog")
		kv.HoldProcessors(t, shop, 0)
		long := [][]string{
			{"eval", "return 1", "0"}, {"sintercard", "2", "set", "set"}, {"set", djangoKey, djangoSession(100_000)},
			{"set", "cache", strings.Repeat("x", 300<<10)},
		}
		for _, command := range long {
			if err := execCommand(t, shop, command...); session.CodeOf(err) != session.CodeOverloaded {
				t.Errorf("%s of the busy application: got %v, want overloaded", command[0], err)
			}
			if err := execCommand(t, blog, command...); err != nil {
				t.Errorf("%s of another application: %v", command[0], err)
			}
		}
		for _, command := range [][]string{{"set", djangoKey, djangoSession(10)}, {"get", djangoKey}, {"del", djangoKey}} {
			if err := execCommand(t, shop, command...); err != nil {
				t.Errorf("a cheap %s of the busy application: %v", command[0], err)
			}
		}
	})
}

func TestProcessors_LimitManyWatchedKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop := openWithLargeSet(t, nodetest.New(t, nodetest.Options{}), "shop")
		kv.HoldProcessors(t, shop, 0)
		for keys, want := range map[int]session.Code{1: "", 3000: session.CodeOverloaded} {
			if _, err := shop.Watch(t.Context(), 0, make([]string, keys)); session.CodeOf(err) != want {
				t.Errorf("WATCH of %d keys: got %v, want %q", keys, err, want)
			}
			if err := kv.EncodeWatch(t.Context(), shop, make([]string, keys)); session.CodeOf(err) != want {
				t.Errorf("encoding a WATCH of %d keys: got %v, want %q", keys, err, want)
			}
			results := shop.Exec(t.Context(), []contract.Transaction{{Watches: make([]contract.WatchedKey, keys)}})
			if err := results[0].Err; session.CodeOf(err) != want {
				t.Errorf("EXEC after %d keys: got %v, want %q", keys, err, want)
			}
		}
	})
}

func TestProcessors_LimitReclassification(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop := openWithLargeSet(t, s, "shop")
		if err := execCommand(t, shop, "set", djangoKey, djangoSession(100_000)); err != nil {
			t.Fatal(err)
		}
		if err := kv.InspectStoredKey(shop, djangoKey); err != nil {
			t.Fatal(err)
		}
		kv.HoldProcessors(t, shop, 0)
		if err := kv.InspectStoredKey(shop, djangoKey); session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("without a free processor: got %v, want overloaded", err)
		}
	})
}

func TestProcessors_ScriptDecodesOnItsOwnProcessor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop := openWithLargeSet(t, nodetest.New(t, nodetest.Options{}), "shop")
		kv.HoldProcessors(t, shop, 1)
		const save = "redis.call('set', KEYS[1], ARGV[1]) return redis.call('sintercard', 2, 'set', 'set')"
		if err := execCommand(t, shop, "eval", save, "1", djangoKey, djangoSession(100_000)); err != nil {
			t.Error(err)
		}
	})
}

func TestAdmission_ExpensiveLogoutsHaveOwnSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop := openWithLargeSet(t, nodetest.New(t, nodetest.Options{}), "shop")
		logout := []string{"del"}
		for i := range 64 {
			key := fmt.Sprintf("%s%02d", djangoKey[:len(djangoKey)-2], i)
			if err := execCommand(t, shop, "set", key, djangoSession(1)); err != nil {
				t.Fatal(err)
			}
			logout = append(logout, key)
		}
		kv.HoldExpensiveSlots(t, shop)
		if err := execCommand(t, shop, "sintercard", "2", "set", "set"); session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("an expensive read: got %v, want overloaded", err)
		}
		del := []string{"del", "set"}
		for i := range 500 {
			del = append(del, strconv.Itoa(i))
		}
		if err := execCommand(t, shop, del...); session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("a deletion of many keys: got %v, want overloaded", err)
		}
		if err := execCommand(t, shop, logout...); err != nil {
			t.Errorf("the deletion of 64 sessions: %v", err)
		}
	})
}

// holdRepeatedly takes a slot for a second at a time, until ctx is done.
func holdRepeatedly(ctx context.Context, slots *fairqueue.Semaphore, application string) {
	for ctx.Err() == nil {
		if release, err := slots.Acquire(ctx, application); err == nil {
			<-time.After(time.Second)
			release()
		}
	}
}

func TestSharedSlots_QuickApplicationWaitsForOneSlowOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, k := newServerWithApplication(t)
		for name, slots := range kv.SharedSlots(k) {
			ctx, stop := context.WithCancel(t.Context())
			var slow sync.WaitGroup
			for i := range 16 {
				slow.Go(func() { holdRepeatedly(ctx, slots, fmt.Sprint("slow", i)) })
			}
			<-time.After(20 * time.Second) // each has had a slot
			began := time.Now()
			release, err := slots.Acquire(ctx, "shop")
			if err != nil {
				t.Fatal(err)
			}
			if waited := time.Since(began); waited > time.Second {
				t.Errorf("%s: waited %v, want at most 1s", name, waited)
			}
			release()
			stop()
			slow.Wait()
		}
	})
}
