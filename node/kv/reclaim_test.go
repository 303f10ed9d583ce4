package kv_test

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// newBlogBesideTinyExcess returns the key of an application with a share of 11 MiB, of which it uses 6. Another one
// holds 9 MiB in tiny keys, and about 1 MiB of the budget is free.
func newBlogBesideTinyExcess(t *testing.T) (*nodetest.Server, session.Key) {
	t.Helper()
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	s.ReportMemory(t, 256<<20)
	shop, err := s.CreateApplication(t.Context(), operator,
		session.Application{Name: "shop", Eviction: session.EvictVolatileTTL})
	if err != nil {
		t.Fatal(err)
	}
	// A script's limit is in real time, so each must be short even with the race detector on a busy machine.
	const fill = "for i = 1, 100 do redis.call('SET', ARGV[1] .. i, 'x', 'EX', 7200) end"
	for usage := int64(0); usage < 9<<20-400_000; {
		if _, err := nodetest.Exec(s, shop.Key, "eval", fill, "0", rand.Text()); err != nil {
			t.Fatal(err)
		}
		got, _, err := s.GetApplication(t.Context(), operator, "shop")
		if err != nil || got.Usage.MemoryBytes <= usage {
			t.Fatalf("the shop does not grow: %+v, %v", got.Usage, err)
		}
		usage = got.Usage.MemoryBytes
	}
	lower := session.ApplicationChange{MaxMemoryBytes: new(int64(1 << 20))}
	if _, _, err := s.UpdateApplication(t.Context(), operator, "shop", lower); err != nil {
		t.Fatal(err)
	}
	blog, err := s.CreateApplication(t.Context(), operator,
		session.Application{Name: "blog", SessionPatterns: []string{"cache:{id}"}})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.FillCache(t, s, blog.Key, 6<<20) // as sessions, which leaves room for plain keys
	return s, blog.Key
}

// The large write needs more evictions than one entry may do. The commands around it must run exactly once.
func TestReclaim_LargeWriteTakesSeveralEntries(t *testing.T) {
	t.Parallel()
	script := func(code string) contract.Command { return contract.Command{Name: "eval", Args: []string{code, "0"}} }
	for name, c := range map[string]struct{ count, write contract.Command }{
		"commands": {
			contract.Command{Name: "incr", Args: []string{"count"}},
			contract.Command{Name: "setrange", Args: []string{"large", "3999999", "x"}},
		},
		"scripts": {
			script("return redis.call('INCR', 'count')"),
			script("return redis.call('SETRANGE', 'large', 3999999, 'x')"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, blog := newBlogBesideTinyExcess(t)
			keys, err := s.OpenKeyspace(t.Context(), contract.Call{Key: blog}, "")
			if err != nil {
				t.Fatal(err)
			}
			var pipeline []contract.Transaction
			for _, command := range []contract.Command{c.count, c.write, c.count} {
				pipeline = append(pipeline, contract.Transaction{Commands: []contract.Command{command}})
			}
			var got []int64
			for len(got) < len(pipeline) {
				for _, result := range keys.Exec(t.Context(), pipeline[len(got):]) {
					if result.Err != nil {
						t.Fatalf("after the replies %v: %v", got, result.Err)
					}
					got = append(got, result.Replies[0].Int)
				}
			}
			if want := []int64{1, 4_000_000, 2}; !slices.Equal(got, want) {
				t.Errorf("got the replies %v, want %v", got, want)
			}
		})
	}
}

func TestReclaim_TimeoutBetweenEntriesIsOverload(t *testing.T) {
	t.Parallel()
	s, blog := newBlogBesideTinyExcess(t)
	keys, err := s.OpenKeyspace(t.Context(), contract.Call{Key: blog}, "")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.Log.AfterSubmit(func(r *fsmpb.Result) {
		for _, outcome := range r.GetTransact().GetOutcomes() {
			if outcome.Error == string(fsm.ErrReclaiming) {
				cancel()
			}
		}
	})
	write := contract.Command{Name: "setrange", Args: []string{"large", "3999999", "x"}}
	got := keys.Exec(ctx, []contract.Transaction{{Commands: []contract.Command{write}}})[0].Err
	if session.CodeOf(got) != session.CodeOverloaded {
		t.Errorf("got %v, want %s", got, session.CodeOverloaded)
	}
	if reply, err := nodetest.Exec(s, blog, "exists", "large"); err != nil || reply.Int != 0 {
		t.Errorf("EXISTS replies %v, %v; want 0", reply, err)
	}
}
